namespace Orleans.Raft.Wire;

/// <summary>The data of an entry, decoded: commands, or one of the other things.</summary>
internal struct CommandBatch(List<Command> commands)
{
    /// <summary>Its format. One newer than <see cref="CommandCodec.Format"/> is not read any further.</summary>
    public int Format { get; set; }

    /// <summary>Commands in order; slices of the entry's data.</summary>
    public List<Command> Commands { get; } = commands;

    /// <summary>Set where the entry registers a session instead.</summary>
    public SessionRegistration? Registration { get; set; }

    /// <summary>Set where the entry is a backup's barrier entry instead.</summary>
    public Guid BarrierId { get; set; }

    /// <summary>Set where the entry is a checksum entry instead.</summary>
    public Guid ChecksumId { get; set; }
}
