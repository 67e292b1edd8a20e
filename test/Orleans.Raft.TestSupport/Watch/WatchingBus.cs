using System.Diagnostics;
using Xunit.Abstractions;
using Xunit.Sdk;

namespace Orleans.Raft.Testing;

/// <summary>
/// Passes on the results of one collection's tests. It adds the logs to each failure, fails a test during which a silo
/// has ended by itself, and records failures and costs.
/// </summary>
internal sealed class WatchingBus(IMessageBus inner, TestWatch watch, RunRecord record) : IMessageBus
{
    private (Stopwatch Wall, double Processor, int Starts) _class;

    public bool QueueMessage(IMessageSinkMessage message)
    {
        switch (message)
        {
            case ITestClassStarting:
                _class = (Stopwatch.StartNew(), RunRecord.ProcessorSeconds, watch.ProcessStarts);
                break;
            case ITestPassed passed when watch.Ended is { } silo:
                message = Explain(
                    new TestFailed(passed.Test, passed.ExecutionTime, passed.Output, new SiloEndedException(silo))
                );
                break;
            case ITestFailed failed:
                message = Explain(failed);
                break;
            case ITestFinished:
                watch.EndTest();
                break;
            case ITestClassFinished finished:
                record.AddClass(
                    finished.TestClass.Class.Name,
                    _class.Wall,
                    RunRecord.ProcessorSeconds - _class.Processor,
                    watch.ProcessStarts - _class.Starts
                );
                break;
        }

        return inner.QueueMessage(message);
    }

    public void Dispose()
    {
        // The inner bus belongs to xunit.
    }

    private TestFailed Explain(ITestFailed failed)
    {
        var errors = string.Concat(
            failed.ExceptionTypes.Select((type, i) => $"{type}: {failed.Messages[i]}\n{failed.StackTraces[i]}\n")
        );
        if (watch.Violation is { } violation && !failed.ExceptionTypes.Contains(violation.GetType().FullName))
        {
            errors += $"{violation}\n";
        }

        var method = failed.TestMethod.Method.Name;
        var whyFinal = new TestFailure(method, errors)
        {
            Verdicts = failed.TestCase.Traits.GetValueOrDefault("Verdict") ?? [],
            IsOnRealTime = watch.IsOnRealTime,
            BrokenInvariant = watch.BrokenInvariant,
        }.WhyFinal;
        var output =
            (whyFinal is null ? "" : $"This failure is final, because {whyFinal}.\n")
            + (watch.Ended is { } silo ? $"{silo.Name} has ended by itself.\n" : "")
            + failed.Output
            + watch.DescribeLogs();
        record.AddFailure(
            mayBeRepeated: whyFinal is null,
            failed.TestCase.UniqueID,
            $"{failed.TestClass.Class.Name}.{method}",
            $"{failed.Test.DisplayName}\n{errors}{output}"
        );
        return new TestFailed(
            failed.Test,
            failed.ExecutionTime,
            output,
            failed.ExceptionTypes,
            failed.Messages,
            failed.StackTraces,
            failed.ExceptionParentIndices
        );
    }
}
