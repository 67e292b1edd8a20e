using Microsoft.Extensions.Logging;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Asks the group's leader, from any silo.</summary>
internal sealed class RaftClusteringManagement(
    ClusteringNode node,
    ILogger<RaftClusteringManagement> logger,
    PortCloser ports
) : IRaftClusteringManagement
{
    private static readonly TimeSpan BetweenLogs = TimeSpan.FromSeconds(10);

    /// <inheritdoc/>
    public async Task<IReadOnlyList<RaftClusteringVoter>> GetVotersAsync(CancellationToken cancellationToken) =>
        [
            .. (await ReadAsync(cancellationToken).ConfigureAwait(false)).Voters.Values.Select(
                static voter => new RaftClusteringVoter(voter.Name, voter.Address, voter.Replica.Value, voter.Store)
            ),
        ];

    /// <inheritdoc/>
    public async Task<IReadOnlyList<RaftClusteringSpare>> GetSparesAsync(CancellationToken cancellationToken)
    {
        byte[] request = [(byte)ReadMode.Spares];
        var answer = await node.Client.AskAsync(FrameKind.Read, request, cancellationToken).ConfigureAwait(false);
        return
        [
            .. SchemaBytes
                .Read<Schema.Spares>(answer.Body)
                .Silos.Select(static spare => new RaftClusteringSpare
                {
                    Name = spare.Name,
                    Address = spare.Address,
                    IsRunning = spare.IsRunning,
                }),
        ];
    }

    /// <inheritdoc/>
    public Task ClosePortsAsync(CancellationToken cancellationToken) => ports.ClosePortsAsync(cancellationToken);

    /// <inheritdoc/>
    public async Task ReplaceVoterAsync(
        string name,
        string newName,
        string? newAddress,
        CancellationToken cancellationToken
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentException.ThrowIfNullOrEmpty(newName);
        if (newAddress is not null && !VoterAddress.TryParse(newAddress, out _, out _))
        {
            throw new ArgumentException(
                $"'{newAddress}' is not a valid address; expected host:port.",
                nameof(newAddress)
            );
        }

        // During a replacement under the same name two voters have that name; the older one is to be replaced.
        var view = await ReadAsync(cancellationToken).ConfigureAwait(false);
        var old = view.Voters.Values.FirstOrDefault(voter =>
            string.Equals(voter.Name, name, StringComparison.OrdinalIgnoreCase)
        )
            ?? throw new ArgumentException(
                $"'{name}' is not a voter; the voters are "
                    + $"{string.Join(", ", view.Voters.Values.Select(static voter => voter.Name))}.",
                nameof(name)
            );
        var request = new VoterBinding
        {
            Replica = old.Replica,
            Name = string.Equals(newName, old.Name, StringComparison.OrdinalIgnoreCase) ? old.Name : newName,
            Address = newAddress ?? "",
        };
        var wait = new VoterReplacementWait(node, old.Name, request.Name, logger);
        await using var progress = node.Time.CreateTimer(_ => wait.Log(), state: null, BetweenLogs, BetweenLogs);
        await node
            .Client.AskAsync(FrameKind.Replace, request.Encode(), cancellationToken, answer =>
                wait.OnAnswerAsync(answer, cancellationToken)
            )
            .ConfigureAwait(false);
    }

    private async Task<TableView> ReadAsync(CancellationToken cancellationToken) =>
        await node.Client.ReadAsync(isLinearizable: true, cancellationToken).ConfigureAwait(false);
}
