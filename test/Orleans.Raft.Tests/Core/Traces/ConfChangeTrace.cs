using Orleans.Raft.Core;

namespace Orleans.Raft.Tests.Core.Traces;

/// <summary>The grammar of <c>confchange/</c>: the configuration changer alone.</summary>
internal sealed class ConfChangeTrace : ITraceMachine
{
    private readonly ProgressTracker _tracker = new(maxInflightMessages: 10, maxInflightBytes: 0);
    private long _lastIndex;

    public string Run(TraceBlock block)
    {
        var output = new TraceOutput();
        try
        {
            var changes = TraceOperations.Parse(block.Input);
            var changer = new ConfChanger(_tracker, _lastIndex);
            var joint = block.Command.Flag("autoleave")
                ? ConfChangeTransition.JointImplicit
                : ConfChangeTransition.JointExplicit;
            var problem = block.Command.Name switch
            {
                "simple" => changer.Simple(changes) ?? changer.Finish(),
                "enter-joint" => ConfChanger.TryApply(
                    _tracker,
                    _lastIndex,
                    new() { Transition = joint, Changes = changes }
                ),
                "leave-joint" => changes.IsEmpty
                    ? ConfChanger.TryApply(_tracker, _lastIndex, new ConfChangeV2())
                    : "leave-joint takes no operations",
                _ => throw new FormatException($"line {block.Line}: unknown command {block.Command.Name}"),
            };
            if (problem is not null)
            {
                throw new TraceCommandException(problem);
            }

            output.Line(_tracker.Config.ToString());
            foreach (var peer in _tracker.Peers)
            {
                output.Line(peer.ToString());
            }
        }
        catch (TraceCommandException)
        {
            output.Fail();
        }

        _lastIndex++;
        return output.Take();
    }
}
