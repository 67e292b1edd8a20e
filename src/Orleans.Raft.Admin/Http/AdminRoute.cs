namespace Orleans.Raft.Admin;

/// <summary>What a caller may do.</summary>
[Flags]
internal enum AdminRights
{
    None = 0,

    /// <summary>See silos, groups, jobs and metrics.</summary>
    View = 1,

    /// <summary>Change the cluster.</summary>
    Change = 2,

    /// <summary>Read the application's data: grain keys, states and reminders.</summary>
    States = 4,

    All = View | Change | States,
}

/// <summary>One operation of the HTTP API.</summary>
/// <param name="Method">The HTTP method.</param>
/// <param name="Pattern">The route below <c>api/v1/</c>.</param>
/// <param name="Needs">The rights that it needs. Calls that need more than <see cref="AdminRights.View"/> are
/// logged.</param>
/// <param name="AnswerAsync">Returns a value to send as JSON, a <see cref="Job"/> that it has started, an
/// <c>IResult</c>, or null for no content.</param>
internal sealed record AdminRoute(
    string Method,
    string Pattern,
    AdminRights Needs,
    Func<AdminCall, Task<object?>> AnswerAsync
)
{
    /// <summary>True if the route reads the body itself, which may then be of any kind and size.</summary>
    public bool StreamsBody { get; init; }

    public static AdminRoute Get(string pattern, Func<AdminCall, Task<object?>> answer) =>
        new("GET", pattern, AdminRights.View, answer);

    public static AdminRoute Post(string pattern, Func<AdminCall, Task<object?>> answer) =>
        new("POST", pattern, AdminRights.Change, answer);
}

/// <summary>The routes of one topic. Every class of this assembly that implements the interface is mapped.</summary>
internal interface IAdminRoutes
{
    IEnumerable<AdminRoute> Routes { get; }
}
