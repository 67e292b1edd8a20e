using System.Collections.Immutable;

// Some classes lack [Id] on purpose.
#pragma warning disable ORLEANS0004

namespace Orleans.Raft.Storage.Tests.Releases;

// Each class is a state class as one release of an application has it. The nested ones are changes of the first.
[GenerateSerializer]
public sealed class Wallet
{
    [Id(0)]
    public string? Owner { get; set; }

    [Id(1)]
    public int Cents { get; set; }

    [GenerateSerializer]
    public sealed record AsRecord
    {
        [Id(0)]
        public string? Owner { get; set; }

        [Id(1)]
        public int Cents { get; set; }
    }

    [GenerateSerializer]
    public sealed class OtherId
    {
        [Id(0)]
        public string? Owner { get; set; }

        [Id(2)]
        public int Cents { get; set; }
    }

    [GenerateSerializer]
    public sealed class LostId
    {
        [Id(0)]
        public string? Owner { get; set; }
        public int Cents { get; set; }
    }

    [GenerateSerializer]
    public sealed class Unsigned
    {
        [Id(0)]
        public string? Owner { get; set; }

        [Id(1)]
        public uint Cents { get; set; }
    }

    [GenerateSerializer]
    public sealed class AsText
    {
        [Id(0)]
        public string? Owner { get; set; }

        [Id(1)]
        public string? Cents { get; set; }
    }

    [GenerateSerializer]
    public sealed class Narrowed
    {
        [Id(0)]
        public string? Owner { get; set; }

        [Id(1)]
        public short Cents { get; set; }
    }

    [GenerateSerializer]
    public sealed class Replaced
    {
        [Id(0)]
        public string? Owner { get; set; }

        [Id(1)]
        public uint Visits { get; set; }
    }

    [GenerateSerializer]
    public sealed class Derived : Base
    {
        [Id(0)]
        public string? Owner { get; set; }
    }

    [GenerateSerializer]
    public abstract class Base
    {
        [Id(1)]
        public int Cents { get; set; }
    }

    [GenerateSerializer]
    public sealed class Renamed
    {
        [Id(0)]
        public string? Owner { get; set; }

        [Id(1)]
        public int Balance { get; set; }
    }

    [GenerateSerializer]
    public sealed class RenamedAgain
    {
        [Id(0)]
        public string? Owner { get; set; }

        [Id(1)]
        public long Amount { get; set; }
    }

    [GenerateSerializer]
    public sealed class Widened
    {
        [Id(0)]
        public string? Owner { get; set; }

        [Id(1)]
        public long Cents { get; set; }
    }

    [GenerateSerializer]
    public sealed class Optional
    {
        [Id(0)]
        public string? Owner { get; set; }

        [Id(1)]
        public int? Cents { get; set; }
    }

    [GenerateSerializer]
    public sealed class Removed
    {
        [Id(0)]
        public string? Owner { get; set; }
    }

    [GenerateSerializer]
    public sealed class RemovedAndAdded
    {
        [Id(0)]
        public string? Owner { get; set; }

        [Id(2)]
        public int Level { get; set; } = 1;

        [Id(3)]
        public Guid Token { get; set; } = Guid.NewGuid();

        [Id(4)]
        public long Created { get; set; } = System.Diagnostics.Stopwatch.GetTimestamp();
    }

    [GenerateSerializer]
    public sealed class Added
    {
        [Id(0)]
        public string? Owner { get; set; }

        [Id(1)]
        public int Cents { get; set; }

        [Id(2)]
        public List<string> Tags { get; set; } = ["new"];

        [Id(3)]
        public Guid Token { get; set; } = Guid.NewGuid();
        public int TagCount => Tags.Count;
    }

    [GenerateSerializer]
    public sealed class OwnField
    {
        private int _cents;

        [Id(0)]
        public string? Owner { get; set; }

        [Id(1)]
        public int Cents
        {
            get => _cents;
            set => _cents = value;
        }
    }

    [GenerateSerializer]
    public sealed class Converted
    {
        [Id(0)]
        public string? Owner { get; set; }

        [Id(1)]
        public int Cents
        {
            get => 0;
            set => Euros += value / 100m;
        }
        public decimal Euros { get; set; }
    }
}

[GenerateSerializer]
public sealed record Customer(string Name, string City, bool IsNew, bool IsBanned)
{
    [GenerateSerializer]
    public sealed record Inserted(string Name, string Email, string City, bool IsNew, bool IsBanned);

    [GenerateSerializer]
    public sealed record Swapped(string Name, string City, bool IsBanned, bool IsNew);

    [GenerateSerializer]
    public sealed record WithoutFirst(string City, string Region, bool IsNew, bool IsBanned);

    [GenerateSerializer]
    public sealed record Appended(string Name, string City, bool IsNew, bool IsBanned, string? Email = null);

    [GenerateSerializer]
    public sealed record WithoutLast(string Name, string City, bool IsNew);
}

public enum Stage
{
    Open,
    Paid,
    Shipped,
}

public enum StageInserted
{
    Open,
    Held,
    Paid,
    Shipped,
}

public enum StageWithoutMiddle
{
    Open,
    Shipped,
}

public enum StageAppended
{
    Open,
    Paid,
    Shipped,
    Returned,
}

public enum StageRenamed
{
    Open,
    Settled,
    Shipped,
}

public enum StageWithoutLast
{
    Open,
    Paid,
}

public enum StageReused
{
    Open,
    Paid,
    Cancelled,
}

[GenerateSerializer]
public sealed class Holder<T>
{
    [Id(0)]
    public T? Value { get; set; }
}

[GenerateSerializer]
public sealed class OtherHolder<T>
{
    [Id(0)]
    public T? Content { get; set; }
}

[GenerateSerializer]
public sealed class Collections<T>
{
    [Id(0)]
    public Dictionary<string, ImmutableList<T>> ByName { get; set; } = [];
}

[GenerateSerializer]
public sealed class Tree
{
    [Id(0)]
    public int Size { get; set; }

    [Id(1)]
    public List<Tree> Children { get; set; } = [];
}

[GenerateSerializer]
public sealed class MovedTree
{
    [Id(0)]
    public int Size { get; set; }

    [Id(2)]
    public List<MovedTree> Children { get; set; } = [];
}

[GenerateSerializer]
public abstract record Payment;

[GenerateSerializer]
public sealed record Card(string Number) : Payment;

[GenerateSerializer]
public sealed record Cash : Payment;

[GenerateSerializer]
public sealed class Cart<T>
{
    [Id(0)]
    public string? Owner { get; set; }

    [Id(1)]
    public List<T> Lines { get; set; } = [];
}

[GenerateSerializer]
public sealed class Noted
{
    [Id(0)]
    public string? Owner { get; set; }

    [Id(1)]
    public string? Note { get; set; }
}
