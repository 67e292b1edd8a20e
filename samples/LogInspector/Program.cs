using Orleans.Raft.Tool;

// What `orleans-raft inspect` does, without installing the tool.
if (Inspection.TryRun(args, Console.Out, Console.Error) is { } code)
{
    return code;
}

Console.Error.WriteLine(
    """
    LogInspector status DIR          whose directory it is, and whether it is whole
    LogInspector check DIR           what is wrong with it; exits 0 clean, 1 torn tail, 2 corrupt, 3 unreadable
    LogInspector dump DIR [GROUP]    segments, groups and state as tables; with GROUP (orders/17) its entries

    DIR is one silo's data directory, for instance raft-data/silo-1. Nothing may have it open, and nothing is
    changed.
    """
);
return ExitCode.Misused;
