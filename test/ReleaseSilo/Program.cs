using ClusteringSilo;
using Microsoft.Extensions.Hosting;
using ReleaseSilo;

// "events|vouchers|labels|patches|accounts DIRECTORY" writes golden data. "provider ... [vouchers|labels|accounts]" runs one
// silo until its input ends, and answers each line of the input as the program ClusteringSilo does.
if (args[0] == "events")
{
    await GoldenEvents.WriteAsync(args[1]);
    return;
}

#if PACKAGED
if (args[0] == "features")
{
    await Features.TryAsync(args[1], [.. args[2..5].Select(int.Parse)], args[5..]);
    return;
}
#endif

Action<ISiloBuilder>? configure = null;
#if VOUCHERS
if (args[0] == "vouchers")
{
    await GoldenVouchers.WriteAsync(args[1]);
    return;
}

configure = args[^1] == "vouchers" ? Vouchers.Add : null;
#endif
#if HOLDS
if (args[0] == "labels")
{
    await GoldenLabels.WriteAsync(args[1]);
    return;
}

if (args[^1] == "labels")
{
    configure = static orleans => Labels.Add(orleans, orleans.Configuration["FILES"]);
}
#endif
#if PATCHES
if (args[0] == "patches")
{
    await new GoldenPatches(args[1]).WriteAsync();
    return;
}
#endif
#if ACCOUNTS
if (args[0] == "accounts")
{
    await GoldenAccounts.WriteAsync(args[1]);
    return;
}

if (args[^1] == "accounts")
{
    configure = GoldenAccounts.Add;
}
#endif

using var counting = LargeStates.CountPatches();
using var host = Application.Build(SiloArguments.Parse(args[1..]), configure);
await host.StartAsync();
Console.WriteLine("> active");
while (await Console.In.ReadLineAsync() is { } line)
{
    var words = line.Split(' ').Select(static word => word == "-" ? null : word).ToArray();
    _ = Task.Run(async () =>
    {
        var answer = await Application.DoAsync(host.Services, words[1]!, words[2] ?? "", words[3], words[4]);
        Console.WriteLine($"> {words[0]} {answer.Outcome} {answer.ETag ?? "-"} {answer.Text ?? "-"}");
    });
}

await host.StopAsync();
