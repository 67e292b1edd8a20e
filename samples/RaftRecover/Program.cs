using Orleans.Raft;
using Orleans.Raft.Tool;

// What `orleans-raft recover` does, without installing the tool.
if (args is not ["--from-survivor", var directory, "--service", var service, "--silo", var silo])
{
    Console.Error.WriteLine(
        """
        RaftRecover --from-survivor DIR --service SERVICE_ID --silo NAME

        Starts a new cluster from the data directory of one silo, when the directories of a majority are lost for good.
        The silo must be stopped. It shows what the directory holds and asks for a phrase; with anything else it changes
        nothing. Read docs/recovery.md first. For further options, use 'orleans-raft recover'.
        """
    );
    return ExitCode.Misused;
}

if (!Directory.Exists(directory))
{
    Console.Error.WriteLine($"There is no directory {directory}.");
    return ExitCode.Failed;
}

return await Recovery.RunAsync(new LogStoreSettings(directory, service, silo), Console.In, Console.Out, Console.Error);
