using System.Diagnostics;
using System.Reflection;
using Xunit.Abstractions;
using Xunit.Sdk;

namespace Orleans.Raft.Testing;

/// <summary>
/// xunit with a <see cref="TestWatch"/> for each collection of tests. <c>test/Directory.Build.targets</c> selects it.
/// <c>test/run</c> names the folder of the <see cref="RunRecord"/> in <c>ORLEANS_RAFT_TEST_RECORD</c>, and the one case
/// that it repeats in <c>ORLEANS_RAFT_TEST_CASE</c>. Nightly tests are skipped, with their fixtures, unless they are
/// <see cref="Nightly.AreWanted"/>.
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
            var skipped = testCases.Where(IsUnwanted).ToList();
            skipped.ForEach(testCase => ReportSkipped(messageBus, testCase));
            testCases = [.. testCases.Except(skipped)];
            if (!testCases.Any())
            {
                return new RunSummary { Total = skipped.Count, Skipped = skipped.Count };
            }

            var watch = TestWatch.Current = new TestWatch();
            using var bus = new WatchingBus(messageBus, watch, _record);
            var summary = await base.RunTestCollectionAsync(bus, testCollection, testCases, cancellationTokenSource);
            summary.Aggregate(new RunSummary { Total = skipped.Count, Skipped = skipped.Count });
            return summary;
        }

        protected override Task BeforeTestAssemblyFinishedAsync()
        {
            _record.Finish();
            return base.BeforeTestAssemblyFinishedAsync();
        }

        private static bool IsUnwanted(IXunitTestCase testCase) =>
            !Nightly.AreWanted && testCase.Traits.GetValueOrDefault("Suite")?.Contains("Nightly") is true;

        private static void ReportSkipped(IMessageBus bus, IXunitTestCase testCase)
        {
            var test = new XunitTest(testCase, testCase.DisplayName);
            bus.QueueMessage(new TestCaseStarting(testCase));
            bus.QueueMessage(new TestStarting(test));
            bus.QueueMessage(new TestSkipped(test, Nightly.WhySkipped));
            bus.QueueMessage(new TestFinished(test, 0, ""));
            bus.QueueMessage(new TestCaseFinished(testCase, 0, testsRun: 1, testsFailed: 0, testsSkipped: 1));
        }
    }
}
