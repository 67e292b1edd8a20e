namespace Orleans.Raft.Admin;

/// <summary>Numbers of this package's log events.</summary>
internal enum AdminEvent
{
    Listening = 1,
    Requested = 2,
    Answered = 3,
    Rejected = 4,
    Unexpected = 5,
    JobEnded = 6,
    SiloSilent = 7,
    NoSample = 8,
    StateNamed = 9,
    TokenNotKept = 10,
    Uncounted = 18,
    NotEncrypted = 50,
}
