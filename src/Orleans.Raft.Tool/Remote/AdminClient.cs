using System.Net.Http.Headers;
using System.Net.Http.Json;
using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Tool;

/// <summary>
/// Calls the HTTP API of a silo. Answers stay JSON, so that <c>--json</c> prints all that a newer silo sends. With
/// several addresses, it moves on to the next one only if that cannot make a change twice.
/// </summary>
internal sealed class AdminClient : IDisposable
{
    /// <summary>How long a silo may be silent during a read.</summary>
    public static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(30);

    // A busy machine may need long to connect. With several addresses, each first gets a short try, so that a silo
    // whose machine is off does not delay every command.
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(25);
    private static readonly TimeSpan FirstConnectTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ChangeTimeout = TimeSpan.FromSeconds(120);

    private readonly Uri[] _consoles;
    private readonly HttpClient _http;
    private readonly HttpClient _firstTry;
    private readonly TlsSettings _tls;
    private readonly CancellationToken _interrupted;
    private readonly string? _givenToken;

    // By console, since each silo generates its own.
    private readonly string?[] _tokens;
    private int _current;

    /// <exception cref="CommandException">The addresses, the token or a certificate are missing or invalid.</exception>
    public AdminClient(string? urls, string? token, CancellationToken interrupted, TlsSettings? tls = null)
    {
        var parts = (urls ?? "").Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        _consoles = Array.ConvertAll(parts, Parse);
        _interrupted = interrupted;
        token = token?.Trim() ?? "";
        if (_consoles.Length == 0 || token.AsSpan().ContainsAnyExceptInRange('!', '~'))
        {
            throw new CommandException(
                ExitCode.Misused,
                _consoles.Length > 0
                    ? "a token has only visible ASCII characters."
                    : $"which cluster? Give the console's address with --url, or set {RemoteCommands.UrlVariable}."
            );
        }

        _givenToken = token.Length == 0 ? null : token;
        _tokens = Array.ConvertAll(_consoles, _ => _givenToken);
        _tls = tls ?? new();
        var secured = _consoles.Any(console => console.Scheme == "https") ? _tls.ToOptions() : new();
        _http = NewClient(ConnectTimeout);
        _firstTry = _consoles.Length == 1 ? _http : NewClient(FirstConnectTimeout);

        HttpClient NewClient(TimeSpan connectTimeout) =>
            new(
                new SocketsHttpHandler
                {
                    AllowAutoRedirect = false,
                    ConnectTimeout = connectTimeout,
                    UseProxy = !_consoles.All(console => console.IsLoopback),
                    SslOptions = secured,
                }
            )
            {
                Timeout = Timeout.InfiniteTimeSpan,
            };
    }

    /// <summary>What to tell the user before the first request; null if the token stays secret.</summary>
    public string? Warning =>
        _givenToken is not null
        && Array.Find(_consoles, console => console is { Scheme: "http", IsLoopback: false }) is { } open
            ? $"warning: the token is sent to {open.Host} without encryption. Use an https address."
            : null;

    /// <summary>The console that has answered last.</summary>
    public Uri Address => _consoles[_current];

    /// <summary>Its token, whether given or found.</summary>
    public string? Token => _tokens[_current];

    /// <summary>Reads a route below <c>api/v1/</c>; arguments that are null are left out.</summary>
    public Task<JsonNode> GetAsync(string route, params (string Name, string? Value)[] arguments) =>
        SendAsync(HttpMethod.Get, WithQuery(route, arguments), body: null, isChange: false);

    /// <summary>Reads a route that answers with JSON Lines, and returns what their reader returns.</summary>
    /// <param name="route">The route.</param>
    /// <param name="readLines">Reads the answer. If it throws <see cref="HttpRequestException"/>, it gets the same
    /// answer from the next address.</param>
    /// <param name="arguments">Those that are null are left out.</param>
    public Task<JsonNode> GetLinesAsync(
        string route,
        Func<Stream, Task<JsonNode>> readLines,
        params (string Name, string? Value)[] arguments
    ) => SendAsync(HttpMethod.Get, WithQuery(route, arguments), body: null, isChange: false, readLines);

    /// <summary>Requests a change; arguments that are null are left out.</summary>
    public Task<JsonNode> PostAsync(string route, params (string Name, string? Value)[] arguments) =>
        SendAsync(HttpMethod.Post, route, BodyOf(arguments), isChange: true);

    /// <summary>Reads a route that takes its arguments in the body. Any silo may get the request.</summary>
    public Task<JsonNode> QueryAsync(string route, params (string Name, string? Value)[] arguments) =>
        SendAsync(HttpMethod.Post, route, BodyOf(arguments), isChange: false);

    /// <summary>Requests a change whose body is a state.</summary>
    public Task<JsonNode> PostAsync(string route, byte[] body, params (string Name, string? Value)[] arguments) =>
        SendAsync(HttpMethod.Post, WithQuery(route, arguments), () => new ByteArrayContent(body), isChange: true);

    /// <summary>A new client for each of the addresses.</summary>
    public AdminClient[] Split() =>
        Array.ConvertAll(_consoles, console => new AdminClient(console.AbsoluteUri, _givenToken, _interrupted, _tls));

    /// <summary>Sends or receives a file, without a time limit, at the silo that has answered last.</summary>
    /// <exception cref="HttpRequestException">It has failed.</exception>
    public async Task<HttpResponseMessage> TransferAsync(string route, Stream? content, CancellationToken stopping)
    {
        using var request = NewRequest(
            _current,
            HttpMethod.Post,
            route,
            content is null ? null : new StreamContent(content)
        );
        var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, stopping);
        using var failed = response.IsSuccessStatusCode ? null : response;
        return response.EnsureSuccessStatusCode();
    }

    public void Dispose()
    {
        _firstTry.Dispose();
        _http.Dispose();
    }

    private static Func<HttpContent> BodyOf((string Name, string? Value)[] arguments) =>
        () => JsonContent.Create(arguments.Where(one => one.Value is not null).ToDictionary());

    private static string WithQuery(string route, (string Name, string? Value)[] arguments)
    {
        var query = arguments
            .Where(one => one.Value is not null)
            .Select(one => $"{one.Name}={Uri.EscapeDataString(one.Value!)}");
        return $"{route}?{string.Join('&', query)}".TrimEnd('?');
    }

    private static Uri Parse(string url) =>
        Uri.TryCreate(url.Split('#')[0].TrimEnd('/') + "/", UriKind.Absolute, out var console)
        && console.Scheme is "http" or "https"
            ? console
            : throw new CommandException(
                ExitCode.Misused,
                $"'{url}' is not an address such as http://localhost:8080/admin."
            );

    private async Task<JsonNode> SendAsync(
        HttpMethod method,
        string route,
        Func<HttpContent>? body,
        bool isChange,
        Func<Stream, Task<JsonNode>>? readLines = null
    )
    {
        var failures = new List<string>();

        // From silos that cannot serve a read now. They count only if no other silo does better.
        (JsonNode? Starting, CommandException? Refusal) fallback = default;
        Queue<(int Place, HttpClient Http)> tries = new(
            _consoles.Select((_, step) => ((_current + step) % _consoles.Length, _firstTry))
        );
        while (tries.TryDequeue(out var next))
        {
            var console = _consoles[_current = next.Place];
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(_interrupted);
            limit.CancelAfter(isChange ? ChangeTimeout : ReadTimeout);
            try
            {
                using var response = await SendWithTokenAsync(next.Place, next.Http, method, route, body, limit.Token);
                if (readLines is not null && response.Content.Headers.ContentType?.MediaType is "application/jsonl")
                {
                    return await readLines(await response.Content.ReadAsStreamAsync(limit.Token));
                }

                var answer = Read(console, response, await response.Content.ReadAsStringAsync(limit.Token), isChange);
                if (isChange || !answer.Is("isStarting"))
                {
                    return answer;
                }

                fallback.Starting = answer;
            }
            catch (CommandException exception) when (!isChange && exception.Status is 502 or 503)
            {
                fallback.Refusal = exception;
            }
            catch (OperationCanceledException exception)
                when (exception.InnerException is TimeoutException && next.Http != _http)
            {
                tries.Enqueue((next.Place, _http));
            }
            catch (Exception exception)
                when (exception is HttpRequestException or OperationCanceledException
                    && !_interrupted.IsCancellationRequested
                )
            {
                var (failure, mayHaveArrived) = await ExplainAsync(console, exception);
                failures.Add(
                    isChange && mayHaveArrived ? throw new CommandException(ExitCode.Unknown, failure) : failure
                );
            }
        }

        var silence = $"{string.Join(' ', failures)} Any other silo can answer instead.";
        return fallback.Starting ?? throw fallback.Refusal ?? new CommandException(ExitCode.Unreachable, silence);
    }

    private HttpRequestMessage NewRequest(int place, HttpMethod method, string route, HttpContent? content) =>
        new(method, new Uri(_consoles[place], $"api/v1/{route}"))
        {
            Content = content,
            Headers =
            {
                Authorization = _tokens[place] is { } token ? new AuthenticationHeaderValue("Bearer", token) : null,
            },
        };

    // A request that was rejected for its token has changed nothing, so it is safe to repeat.
    private async Task<HttpResponseMessage> SendWithTokenAsync(
        int place,
        HttpClient http,
        HttpMethod method,
        string route,
        Func<HttpContent>? body,
        CancellationToken limit
    )
    {
        using var request = NewRequest(place, method, route, body?.Invoke());
        if (_givenToken is not null || !_consoles[place].IsLoopback)
        {
            return await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, limit);
        }

        var challenge = RandomNumberGenerator.GetHexString(TokenDiscovery.Length, lowercase: true);
        request.Headers.Add(TokenDiscovery.ChallengeHeader, challenge);
        var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, limit);
        if (
            response.StatusCode != System.Net.HttpStatusCode.Unauthorized
            || LocalToken.Find(_consoles[place], challenge, response) is not { } found
        )
        {
            return response;
        }

        response.Dispose();
        (_tokens[place], _consoles[place]) = found;
        using var again = NewRequest(place, method, route, body?.Invoke());
        return await http.SendAsync(again, HttpCompletionOption.ResponseHeadersRead, limit);
    }

    private async Task<(string Text, bool MayHaveArrived)> ExplainAsync(Uri console, Exception exception)
    {
        var cause = exception.GetBaseException();
        var mayHaveArrived = MayHaveArrived(exception);
        var text =
            $"{console} does not answer: "
            + $"{(exception is HttpRequestException ? cause.Message.TrimEnd('.') : "timed out")}.";
        return exception switch
        {
            _ when cause is CertificateException => ($"{console} is not trusted: {cause.Message}.", false),
            HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError } => (
                $"TLS with {console} failed: {cause.Message.TrimEnd('.')}. The port may speak http, or need "
                    + "--client-cert.",
                false
            ),
            // With TLS 1.3, a server rejects a client's certificate only after the request has been sent.
            HttpRequestException when mayHaveArrived && console.Scheme == "https" => (
                $"{text} It may {(_tls.CertificateFile is null ? "need a" : "have rejected the")} certificate "
                    + "of --client-cert.",
                true
            ),
            HttpRequestException when mayHaveArrived && await TlsSettings.IsSpokenAtAsync(console, _interrupted) => (
                $"{console} speaks TLS. Write https instead of http.",
                false
            ),
            _ => (text, mayHaveArrived),
        };
    }

    // A timeout within a cancellation is that of connecting.
    private static bool MayHaveArrived(Exception exception) =>
        exception
            is not (
                HttpRequestException
                {
                    HttpRequestError: HttpRequestError.ConnectionError
                        or HttpRequestError.NameResolutionError
                        or HttpRequestError.SecureConnectionError
                }
                or OperationCanceledException { InnerException: TimeoutException }
            );

    private static JsonNode Read(Uri console, HttpResponseMessage response, string text, bool isChange)
    {
        var status = (int)response.StatusCode;
        var answer = TryParse(text);
        if (response.IsSuccessStatusCode && answer is not null)
        {
            return answer;
        }

        // Only Orleans.Raft's problems have an outcome. Anything else is from a proxy or from another application.
        var (code, message) = (answer?["outcome"]?.ToString(), status) switch
        {
            (_, 401) => (
                ExitCode.Unreachable,
                $"{console} needs a valid token. Give it with --token, or set {RemoteCommands.TokenVariable}."
            ),
            (null, _) => (
                isChange && status >= 500 ? ExitCode.Unknown : ExitCode.Unreachable,
                $"{console} answered with HTTP status {status}, and not as a Raft console does. The address "
                    + "must include "
                    + "the path that was given to MapRaftAdmin, such as /admin."
            ),
            (_, 403) => (ExitCode.Unreachable, answer!.Text("detail")),
            ("unknown", _) => (ExitCode.Unknown, answer!.Text("detail")),
            _ => (ExitCode.Failed, answer!.Text("detail")),
        };
        throw new CommandException(code, message) { Status = status };
    }

    private static JsonObject? TryParse(string text)
    {
        try
        {
            return JsonNode.Parse(text, documentOptions: new() { MaxDepth = JsonFields.MaxDepth }) as JsonObject;
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
