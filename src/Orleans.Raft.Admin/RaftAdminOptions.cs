using System.Security.Cryptography.X509Certificates;

namespace Orleans.Configuration;

/// <summary>
/// Options of the console and the HTTP API. They are read from the section <c>Orleans:Raft:Admin</c>, and values set in
/// code take precedence. If no token or policy is set, the silo generates a token with all rights, and keeps it in the
/// file <c>admin-token</c> of its data directory, where the tool finds it. In the environment <c>Development</c>,
/// programs on the same machine then need no token.
/// </summary>
public sealed class RaftAdminOptions
{
    /// <summary>
    /// The address at which <c>AddRaftAdmin</c> opens a port of its own, such as <c>http://localhost:8080/admin</c>.
    /// The host must be <c>localhost</c>, an IP address or <c>*</c>. The
    /// console is served at the URL's path. The default, null, opens no port.
    /// </summary>
    public string? Url { get; set; }

    /// <summary>
    /// The server's certificate if <see cref="Url"/> starts with <c>https</c>. The default, null, takes that of
    /// <see cref="RaftTlsOptions"/>.
    /// </summary>
    [Redact]
    public X509Certificate2? Certificate { get; set; }

    /// <summary>A bearer token that grants all rights. Every token has at least 16 visible ASCII characters.</summary>
    [Redact]
    public string? Token { get; set; }

    /// <summary>A bearer token that grants only the right to view the cluster, without states and reminders.</summary>
    [Redact]
    public string? ViewToken { get; set; }

    /// <summary>A bearer token that grants the rights to view and to change the cluster, but not to read states.</summary>
    [Redact]
    public string? ChangeToken { get; set; }

    /// <summary>A bearer token that grants the rights to view the cluster and to read states and reminders.</summary>
    [Redact]
    public string? StatesToken { get; set; }

    /// <summary>The ASP.NET Core authorization policy whose users may view the cluster.</summary>
    public string? ViewPolicy { get; set; }

    /// <summary>The ASP.NET Core authorization policy whose users may view and change the cluster.</summary>
    public string? ChangePolicy { get; set; }

    /// <summary>
    /// The ASP.NET Core authorization policy whose users may view the cluster and read states and reminders.
    /// </summary>
    public string? StatesPolicy { get; set; }

    /// <summary>
    /// How long a job may run before it is stopped, from one second to 30 days. The default is 12 hours. Moves that a
    /// job has already requested continue.
    /// </summary>
    public TimeSpan JobTimeout { get; set; } = TimeSpan.FromHours(12);
}
