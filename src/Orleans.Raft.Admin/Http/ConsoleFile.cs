using System.Text;
using Microsoft.AspNetCore.Http;

namespace Orleans.Raft.Admin;

/// <summary>An embedded file of the console.</summary>
/// <param name="Name">Its path in the folder <c>Console</c>.</param>
/// <param name="Content">Its bytes.</param>
internal sealed record ConsoleFile(string Name, byte[] Content)
{
    private const string Folder = "console/";
    private const string Page = "index.html";

    /// <summary>The embedded files, and a module that exports all pages, so that a page needs no registration.</summary>
    public static IReadOnlyList<ConsoleFile> All { get; } = Load();

    public string Route => Name == Page ? "/" : $"/{Name}";

    public Task SendAsync(HttpContext context)
    {
        // The page's links are relative, so that it works under any prefix and behind any proxy.
        var path = (context.Request.PathBase + context.Request.Path).ToUriComponent();
        if (Name == Page && path.Length > 0 && !path.EndsWith('/'))
        {
            context.Response.Redirect($"./{path[(path.LastIndexOf('/') + 1)..]}/");
            return Task.CompletedTask;
        }

        context.Response.ContentType = Path.GetExtension(Name) switch
        {
            ".html" => "text/html; charset=utf-8",
            ".css" => "text/css; charset=utf-8",
            ".svg" => "image/svg+xml",
            _ => "text/javascript; charset=utf-8",
        };
        return context.Response.Body.WriteAsync(Content, context.RequestAborted).AsTask();
    }

    private static ConsoleFile[] Load()
    {
        var files = typeof(ConsoleFile)
            .Assembly.GetManifestResourceNames()
            .Where(name => name.StartsWith(Folder, StringComparison.Ordinal))
            .Select(name => new ConsoleFile(name[Folder.Length..], Read(name)))
            .ToArray();
        var exports = files
            .Where(file => file.Name.StartsWith("pages/", StringComparison.Ordinal))
            .Select((file, number) => $"export {{ default as page{number} }} from './{file.Name}';\n");
        return [.. files, new ConsoleFile("pages.js", Encoding.UTF8.GetBytes(string.Concat(exports)))];
    }

    private static byte[] Read(string resource)
    {
        using var stream = typeof(ConsoleFile).Assembly.GetManifestResourceStream(resource)!;
        var bytes = new byte[stream.Length];
        stream.ReadExactly(bytes);
        return bytes;
    }
}
