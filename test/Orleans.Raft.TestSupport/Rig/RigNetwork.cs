using System.Diagnostics;
using System.Net.NetworkInformation;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Testing;

/// <summary>
/// Machines whose packets can be lost. Each is a network namespace with one link to a switch, which is a bridge in a
/// further namespace. This process has a link to the switch too, for the client. A fault is a rule of nftables in the
/// switch, so senders get no error and TCP behaves as on a real network. The machines have no route to anything else,
/// and no rule is made outside the switch. It needs root, iproute2 and nftables.
/// </summary>
internal sealed class RigNetwork : IAsyncDisposable
{
    private const int ClientHost = 254;

    // No other process has this port, which makes the name unique.
    private readonly string _switch = $"raftrig{LoopbackPorts.Take(1)[0]}";
    private readonly string _subnet = FindFreeSubnet();
    private readonly Stack<string> _namespaces = [];

    private RigNetwork() { }

    /// <summary>Makes a machine for each of the silos from 1 to <paramref name="silos"/>.</summary>
    public static async Task<RigNetwork> CreateAsync(int silos)
    {
        var network = new RigNetwork();
        try
        {
            await network.BuildAsync(silos);
            return network;
        }
        catch
        {
            await network.DisposeAsync();
            throw;
        }
    }

    public string AddressOf(int silo) => $"{_subnet}{silo}";

    /// <summary>Makes a command run on a silo's machine. It replaces <c>ip</c> in the process, so signals reach it.</summary>
    public void MoveToMachine(int silo, ProcessStartInfo command) =>
        (command.FileName, command.Arguments) = (
            "ip",
            $"netns exec {MachineOf(silo)} {command.FileName} {command.Arguments}"
        );

    /// <summary>Drops all packets from and to a silo, as if its machine were lost.</summary>
    public Task SilenceAsync(int silo) => DropAsync(silo, "");

    /// <summary>Drops a random share of a silo's packets in each direction.</summary>
    public Task LoseAsync(int silo, int percent) => DropAsync(silo, $"numgen random mod 100 < {percent}");

    /// <summary>Drops a silo's packets above a size, as a wrong MTU does.</summary>
    public Task DropAboveAsync(int silo, int bytes) => DropAsync(silo, $"ip length > {bytes}");

    /// <summary>Ends all faults.</summary>
    public Task MendAsync() => NftAsync("flush chain bridge rig faults");

    /// <summary>How many packets the present faults have dropped.</summary>
    public async Task<long> CountDroppedAsync() =>
        JsonNode.Parse(await NftAsync("--json list chain bridge rig faults"))!["nftables"]!
            .AsArray()
            .SelectMany(static item => item!["rule"]?["expr"]?.AsArray() ?? [])
            .Sum(static step => (long?)step!["counter"]?["packets"] ?? 0);

    // The links end with the switch.
    public async ValueTask DisposeAsync()
    {
        while (_namespaces.TryPop(out var name))
        {
            await IpAsync($"netns delete {name}");
        }
    }

    // RFC 2544 reserves these addresses for tests.
    private static string FindFreeSubnet()
    {
        var used = NetworkInterface
            .GetAllNetworkInterfaces()
            .SelectMany(static link => link.GetIPProperties().UnicastAddresses)
            .Select(static one => $"{one.Address}")
            .ToList();
        return Enumerable
            .Range(0, 256)
            .Shuffle()
            .Select(static number => $"198.19.{number}.")
            .First(subnet => !used.Exists(address => address.StartsWith(subnet, StringComparison.Ordinal)));
    }

    private static Task<string> IpAsync(string arguments) => Child.RunAsync(new ProcessStartInfo("ip", arguments));

    private Task<string> NftAsync(string arguments) => IpAsync($"netns exec {_switch} nft {arguments}");

    private string MachineOf(int silo) => $"{_switch}-s{silo}";

    private async Task BuildAsync(int silos)
    {
        await AddNamespaceAsync(_switch);
        await IpAsync($"-n {_switch} link add name switch up type bridge");
        await NftAsync("add table bridge rig; add chain bridge rig faults { type filter hook forward priority 0; }");
        await PlugInAsync(ClientHost, machine: "");
        for (var silo = 1; silo <= silos; silo++)
        {
            await AddNamespaceAsync(MachineOf(silo));
            await PlugInAsync(silo, $"-n {MachineOf(silo)}");
        }
    }

    private async Task AddNamespaceAsync(string name)
    {
        await IpAsync($"netns add {name}");
        _namespaces.Push(name);
        await IpAsync($"-n {name} link set dev lo up");
    }

    private async Task PlugInAsync(int host, string machine)
    {
        // Without the limit on segments, the kernel would pass up to 64 KiB as one packet.
        await IpAsync($"{machine} link add name {_switch} gso_max_segs 1 type veth peer name p{host} netns {_switch}");
        await IpAsync($"{machine} address add {AddressOf(host)}/24 dev {_switch}");
        await IpAsync($"{machine} link set dev {_switch} up");
        await IpAsync($"-n {_switch} link set dev p{host} master switch up");
    }

    // ARP still passes. Otherwise senders would soon be told that the machine is unreachable.
    private Task DropAsync(int silo, string condition) =>
        NftAsync(
            $"add rule bridge rig faults ip saddr {AddressOf(silo)} {condition} counter drop; "
                + $"add rule bridge rig faults ip daddr {AddressOf(silo)} {condition} counter drop"
        );
}
