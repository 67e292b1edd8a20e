using System.Runtime.CompilerServices;
using System.Text;
using Npgsql;
using Orleans.Raft;
using Orleans.Runtime;

namespace MoveShop;

/// <summary>
/// Lists the states of Orleans' ADO.NET provider on PostgreSQL. Its table has the state's name and the grain's key, but
/// not the grain type, which follows from the states that the silo's grain classes declare.
/// </summary>
internal static class PostgreSqlListing
{
    private const string Query = """
        SELECT graintypestring, grainidn0, grainidn1, coalesce(grainidextensionstring, ''),
            substring(payloadbinary FROM 1 FOR 512)
        FROM orleansstorage WHERE serviceid = $1 AND payloadbinary IS NOT NULL
        """;

    public static async IAsyncEnumerable<RaftStateId> ListAsync(
        string connection,
        RaftMoveContext context,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await using var database = NpgsqlDataSource.Create(connection);
        await using var command = database.CreateCommand(Query);
        command.Parameters.Add(new() { Value = context.ServiceId });
        await using var rows = await command.ExecuteReaderAsync(cancellationToken);
        var byName = context.States.ToLookup(static state => state.StateName);
        while (await rows.ReadAsync(cancellationToken))
        {
            var (name, key) = (rows.GetString(0), new Key(rows.GetInt64(1), rows.GetInt64(2), rows.GetString(3)));
            var head = Encoding.UTF8.GetString(await rows.GetFieldValueAsync<byte[]>(4, cancellationToken));

            // Several grain classes may use one name, as all Grain<TState> do. Orleans' JSON begins with the state's class.
            var named = byName[name].ToList();
            var typed = named.FindAll(state =>
                head.Contains($"\"$type\":\"{state.StateClass.FullName},", StringComparison.Ordinal)
            );
            var grains = (typed.Count > 0 ? typed : named)
                .Select(state =>
                    key.TextFor(state.GrainClass) is { } text ? GrainId.Create(state.GrainType, text) : default
                )
                .Where(static grain => !grain.IsDefault);

            // A row that fits no grain class is listed too, so that the move reports it.
            foreach (var grain in grains.DefaultIfEmpty(GrainId.Create("unknown", key.TextFor(null)!)))
            {
                yield return new(grain, name);
            }
        }
    }

    /// <summary>A GUID fills both numbers, an integer the second one, and a string or a key's extension the text.</summary>
    private sealed record Key(long High, long Low, string Text)
    {
        /// <summary>The key as a <see cref="GrainId"/> has it; null if the class has keys of another kind.</summary>
        public string? TextFor(Type? grain)
        {
            var extension = Text.Length == 0 ? "" : $"+{Text}";
            var guid = $"{new Guid([.. BitConverter.GetBytes(High), .. BitConverter.GetBytes(Low)]):N}{extension}";
            if (Is<IGrainWithGuidKey>(grain) || Is<IGrainWithGuidCompoundKey>(grain))
            {
                return (High, Low) == (0, 0) && Text.Length > 0 && Is<IGrainWithGuidKey>(grain) ? null : guid;
            }

            if (Is<IGrainWithIntegerKey>(grain) || Is<IGrainWithIntegerCompoundKey>(grain))
            {
                return High != 0 || (Text.Length > 0 && Is<IGrainWithIntegerKey>(grain)) ? null : $"{Low:X}{extension}";
            }

            // The provider stores a string of hexadecimal digits as a number, and loses its case and leading zeros.
            // This returns lower case and none, and the move asks for a rule that restores the key.
            return High != 0 ? guid
                : Low != 0 || Text.Length == 0 ? $"{Low:x}{extension}"
                : Text;
        }

        private static bool Is<TKey>(Type? grain) => grain?.IsAssignableTo(typeof(TKey)) is true;
    }
}
