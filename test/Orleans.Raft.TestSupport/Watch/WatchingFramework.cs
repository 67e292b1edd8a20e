using System.Diagnostics;
using System.Reflection;
using Xunit.Abstractions;
using Xunit.Sdk;

namespace Orleans.Raft.Testing;

/// <summary>
/// xunit with a <see cref="TestWatch"/> for each collection of tests. <c>test/Directory.Build.targets</c> selects it.
/// <c>test/run</c> names the folder of the <see cref="RunRecord"/> in <c>ORLEANS_RAFT_TEST_RECORD</c>, and the one case
/// that it repeats in <c>ORLEANS_RAFT_TEST_CASE</c>.
/// </summary>
public sealed class WatchingFramework(IMessageSink messageSink) : XunitTestFramework(messageSink)
{
    protected override ITestFrameworkExecutor CreateExecutor(AssemblyName assemblyName) =>
        new Executor(assemblyName, SourceInformationProvider, DiagnosticMessageSink);

    // The variable is removed, because the processes that tests start must not take it for theirs.
    private static string? Take(string variable)
    {
        var value = Environment.GetEnvironmentVariable(variable);
        Environment.SetEnvironmentVariable(variable, null);
        return string.IsNullOrEmpty(value) ? null : value;
    }

    private sealed class Executor(AssemblyName name, ISourceInformationProvider sources, IMessageSink diagnostics)
        : XunitTestFrameworkExecutor(name, sources, diagnostics)
    {
        protected override async void RunTestCases(
            IEnumerable<IXunitTestCase> testCases,
            IMessageSink executionMessageSink,
            ITestFrameworkExecutionOptions executionOptions
        )
        {
            var only = Take("ORLEANS_RAFT_TEST_CASE");
            using var hosts = DiagnosticListener.AllListeners.Subscribe(new HostObserver());
            using var runner = new Runner(
                TestAssembly,
                testCases.Where(testCase => only is null || testCase.UniqueID == only),
                DiagnosticMessageSink,
                executionMessageSink,
                executionOptions
            );
            await runner.RunAsync();
        }
    }

    private sealed class Runner(
        ITestAssembly assembly,
        IEnumerable<IXunitTestCase> cases,
        IMessageSink diagnostics,
        IMessageSink results,
        ITestFrameworkExecutionOptions options
    ) : XunitTestAssemblyRunner(assembly, cases, diagnostics, results, options)
    {
        private readonly RunRecord _record = new(Take("ORLEANS_RAFT_TEST_RECORD"));

        protected override async Task<RunSummary> RunTestCollectionAsync(
            IMessageBus messageBus,
            ITestCollection testCollection,
            IEnumerable<IXunitTestCase> testCases,
            CancellationTokenSource cancellationTokenSource
        )
        {
            var watch = TestWatch.Current = new TestWatch();
            using var bus = new WatchingBus(messageBus, watch, _record);
            return await base.RunTestCollectionAsync(bus, testCollection, testCases, cancellationTokenSource);
        }

        protected override Task BeforeTestAssemblyFinishedAsync()
        {
            _record.Finish();
            return base.BeforeTestAssemblyFinishedAsync();
        }
    }
}
