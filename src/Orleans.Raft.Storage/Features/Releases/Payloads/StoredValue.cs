using System.IO.Hashing;
using System.Runtime.CompilerServices;
using System.Text;

namespace Orleans.Raft.Storage.Releases;

/// <summary>Takes the payloads of one serializer apart without their classes, and puts them together again.</summary>
internal interface IPayloadFormat
{
    StoredValue Parse(ReadOnlyMemory<byte> payload);

    /// <summary>Null if fields of several payloads can't be put together so that each keeps its meaning.</summary>
    byte[]? Write(StoredValue root);
}

/// <summary>
/// One field of a payload: null, a scalar, a reference to an earlier field, or a list of further fields.
/// </summary>
/// <param name="key">What its owner stores it under. In a binary payload that is a section and a number, as in
/// <c>0:2</c>.</param>
internal sealed class StoredValue(string key)
{
    /// <summary>Ends the key of a collection's elements.</summary>
    public const string Elements = "[]";

    /// <summary>Ends the key under which <see cref="Get"/> finds the keys of a dictionary.</summary>
    public const string Keys = "{key}";

    /// <summary>The same for its values.</summary>
    public const string Values = "{value}";

    /// <summary>Begins the key of a union's case. No tag is stored, so a value counts for each of the cases.</summary>
    public const string Case = "{case}";

    private bool _isTarget;
    private bool _refersToOwner;
    private string? _content;
    private ILookup<string, StoredValue>? _byKey;

    public string Key => key;

    /// <summary>The name of its class, if that is stored.</summary>
    public string? TypeName { get; set; }

    /// <summary>The name of its class, if only the type arguments in the name of an owner show it.</summary>
    public string? ImpliedName { get; set; }

    /// <summary>A scalar, as a text that is the same for the same stored value.</summary>
    public string? Text { get; set; }

    /// <summary>Whether a scalar is zero, false or empty.</summary>
    public bool IsZero { get; set; }

    /// <summary>Null until all of them have been read.</summary>
    public List<StoredValue>? Parts { get; set; }

    /// <summary>The earlier field that has its content.</summary>
    public StoredValue? Target
    {
        get;
        set
        {
            (field = value)?._isTarget = true;
            _refersToOwner = value is { IsNull: true };
        }
    }

    /// <summary>Whether another field refers to an object in it.</summary>
    public bool IsShared => All().Any(static one => one is { _isTarget: true, Parts: not null });

    /// <summary>What its format needs to write it again.</summary>
    public object? Source { get; set; }

    /// <summary>
    /// Whether only a later release has its member. It is then no part of its owner's <see cref="Content"/>.
    /// </summary>
    public bool IsForeign { get; set; }

    public StoredValue Resolved => Target ?? this;

    public bool IsNull => Resolved is { Text: null, Parts: null };

    /// <summary>Whether it is null, zero or empty, or has only such parts.</summary>
    public bool IsBlank => Content is "";

    /// <summary>A text that is the same for equal values, whether or not their serializer stores defaults.</summary>
    /// <remarks>
    /// A link to an object that contains it adds nothing of that object. Any other reference leads to a field that has
    /// ended before, so each content is computed once.
    /// </remarks>
    public string Content => _refersToOwner ? "^" : Target?.Content ?? (_content ??= FindContent());

    /// <summary>Itself and all fields below it. References are not followed.</summary>
    public IEnumerable<StoredValue> All()
    {
        var open = new Stack<StoredValue>([this]);
        while (open.TryPop(out var next))
        {
            yield return next;
            next.Parts?.ForEach(open.Push);
        }
    }

    /// <summary>The values of a <see cref="MemberLayout"/>, as they were read.</summary>
    public IEnumerable<StoredValue> Get(string member)
    {
        var parts = Resolved.Parts ?? [];
        var byKey = Resolved._byKey ??= parts.ToLookup(static one => one.Key);
        return member switch
        {
            Keys => parts.Select(static one => new StoredValue("") { Text = one.Key }),
            Values or Elements => parts,
            _ when member.StartsWith(Case, StringComparison.Ordinal) => [this],
            _ when Before(Keys) is { } field => byKey[field].Where(static (_, at) => at % 2 == 0),
            _ when Before(Values) is { } field => byKey[field].Where(static (_, at) => at % 2 == 1),
            _ => byKey[Before(Elements) ?? member],
        };

        string? Before(string end) => member.EndsWith(end, StringComparison.Ordinal) ? member[..^end.Length] : null;
    }

    private string FindContent()
    {
        if (Parts is null)
        {
            return IsZero ? "" : Text ?? "";
        }

        RuntimeHelpers.EnsureSufficientExecutionStack();

        // The place of an element counts, also that of a blank one.
        var text = new StringBuilder();
        foreach (var (at, part) in Parts.Index().Where(static one => !one.Item.IsForeign))
        {
            var content = part.Content;
            var isElement = part.Key is Elements || (at > 0 && Parts[at - 1].Key == part.Key);
            text.Append(content is "" && !isElement ? "" : $"{part.Key}={content};");
        }

        return text.Length == 0 ? "" : $"#{XxHash128.HashToUInt128(Encoding.UTF8.GetBytes(text.ToString())):x}";
    }
}
