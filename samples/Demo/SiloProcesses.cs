using System.Diagnostics;
using System.Net;
using Microsoft.AspNetCore.Http.Extensions;
using Samples;

namespace Demo;

/// <summary>Runs this program once for each silo, and passes requests to one of them.</summary>
internal sealed class SiloProcesses(string[] arguments) : IAsyncDisposable
{
    private readonly Process?[] _processes = new Process?[ThreeSilos.Names.Length];
    private readonly string?[] _urls = new string?[ThreeSilos.Names.Length];
    private readonly bool[] _isStarting = new bool[ThreeSilos.Names.Length];
    private readonly HttpClient _http = new(new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = false });

    public IEnumerable<string> Stopped => ThreeSilos.Names.Where((_, silo) => _urls[silo] is null);

    /// <summary>Those of the stopped silos whose process runs, and is not ready yet.</summary>
    public IEnumerable<string> Starting =>
        ThreeSilos.Names.Where((_, silo) => _urls[silo] is null && _isStarting[silo]);

    /// <summary>Starts all that are away at once, since the first start needs every silo.</summary>
    public Task StartAsync() =>
        Task.WhenAll(Enumerable.Range(0, _urls.Length).Where(silo => _urls[silo] is null).Select(StartAsync));

    /// <summary>Lets a silo shut down, or kills its process, which then does nothing more.</summary>
    public async Task EndAsync(int silo, bool kill)
    {
        _urls[silo] = null;
        using var process = Interlocked.Exchange(ref _processes[silo], null);
        if (kill)
        {
            process?.Kill();
        }

        process?.StandardInput.Close();
        await (process?.WaitForExitAsync() ?? Task.CompletedTask);
    }

    /// <summary>Passes a request on with its headers, by which the console knows a caller on this machine.</summary>
    public async Task ForwardAsync(HttpContext context)
    {
        // To the silo, every caller would seem to be on this machine.
        if (
            context.Request.Path.StartsWithSegments("/admin")
            && !IPAddress.IsLoopback(context.Connection.RemoteIpAddress!)
        )
        {
            context.Response.StatusCode = StatusCodes.Status403Forbidden;
            return;
        }

        if (_urls.FirstOrDefault(one => one is not null) is not { } url)
        {
            context.Response.StatusCode = StatusCodes.Status502BadGateway;
            return;
        }

        using var request = new HttpRequestMessage(
            new(context.Request.Method),
            url + context.Request.GetEncodedPathAndQuery()
        );
        var hasBody = context.Request.ContentLength > 0 || context.Request.Headers.TransferEncoding.Count > 0;
        request.Content = hasBody ? new StreamContent(context.Request.Body) : null;
        foreach (var (name, values) in context.Request.Headers)
        {
            if (!request.Headers.TryAddWithoutValidation(name, values.AsEnumerable()))
            {
                request.Content?.Headers.TryAddWithoutValidation(name, values.AsEnumerable());
            }
        }

        try
        {
            using var answer = await _http.SendAsync(
                request,
                HttpCompletionOption.ResponseHeadersRead,
                context.RequestAborted
            );
            context.Response.StatusCode = (int)answer.StatusCode;
            foreach (var (name, values) in answer.Headers.NonValidated.Concat(answer.Content.Headers.NonValidated))
            {
                context.Response.Headers[name] = values.ToArray();
            }

            context.Response.Headers.Remove("Transfer-Encoding");
            await answer.Content.CopyToAsync(context.Response.Body, context.RequestAborted);
        }
        catch (HttpRequestException) when (!context.Response.HasStarted)
        {
            // The silo has just crashed.
            context.Response.StatusCode = StatusCodes.Status502BadGateway;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(Enumerable.Range(0, _urls.Length).Select(silo => EndAsync(silo, kill: false)));
        _http.Dispose();
    }

    private async Task StartAsync(int silo)
    {
        await EndAsync(silo, kill: false);

        // "dotnet Demo.dll" needs the assembly again, and the executable that "dotnet run" starts does not.
        var program = Environment.ProcessPath!;
        string[] own =
            Path.GetFileNameWithoutExtension(program) == "dotnet" ? [typeof(DemoSilo).Assembly.Location] : [];
        var process = _processes[silo] = Process.Start(
            new ProcessStartInfo(program, [.. own, .. arguments, "--silo", $"{silo}"])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            }
        )!;
        var ready = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        process.OutputDataReceived += (_, line) =>
        {
            if (line.Data is null)
            {
                _urls[silo] = null;
                ready.TrySetException(
                    new InvalidOperationException($"The silo {ThreeSilos.Names[silo]} did not start.")
                );
            }
            else if (line.Data.StartsWith(DemoSilo.Ready, StringComparison.Ordinal))
            {
                _urls[silo] = line.Data[DemoSilo.Ready.Length..];
                ready.TrySetResult();
            }
            else
            {
                // A crash makes calls fail, whose stack traces would fill the terminal.
                Console.WriteLine($"{ThreeSilos.Names[silo]}: {line.Data.Split("    at ")[0]}");
            }
        };
        process.BeginOutputReadLine();
        _isStarting[silo] = true;
        try
        {
            await ready.Task;
        }
        finally
        {
            _isStarting[silo] = false;
        }
    }
}
