using System.Globalization;
using System.Text.Json.Serialization;

namespace Orleans.Raft.Storage.Releases;

// The rules for numbers, enums, unions and other values without members of their own.
internal sealed partial class LayoutComparison
{
    // Each type can hold the values of those before it.
    private static readonly string[] Signed =
    [
        .. new[] { typeof(sbyte), typeof(short), typeof(int), typeof(long) }.Select(static one => $"{one}"),
    ];
    private static readonly string[] Unsigned =
    [
        .. new[] { typeof(byte), typeof(ushort), typeof(uint), typeof(ulong) }.Select(static one => $"{one}"),
    ];
    private static readonly string[] Floating = [$"{typeof(float)}", $"{typeof(double)}"];
    private static readonly string Decimal = $"{typeof(decimal)}";

    private static bool IsNumber(string type)
    {
        var bare = Bare(type);
        return Signed.Contains(bare) || Unsigned.Contains(bare) || Floating.Contains(bare) || bare == Decimal;
    }

    // Without what a setting adds, as in "System.Int32 with WriteAsString".
    private static string Bare(string type) => type.Split(" with ")[0];

    // Another format reads the same text as another time, and writes that text again.
    private static string? FormatOf(string type) => type.Split(" as ", 2).ElementAtOrDefault(1);

    // Whether one setting of System.Text.Json writes numbers as strings that another does not read.
    private static bool RejectsStrings(string from, string to) =>
        !Has(to, JsonNumberHandling.AllowReadingFromString)
        && (
            Has(from, JsonNumberHandling.WriteAsString)
            || (
                Has(from, JsonNumberHandling.AllowNamedFloatingPointLiterals)
                && !Has(to, JsonNumberHandling.AllowNamedFloatingPointLiterals)
            )
        );

    private static bool Has(string type, JsonNumberHandling handling) =>
        type.Contains($"{handling}", StringComparison.Ordinal);

    private static int? WideningOf(string from, string to) =>
        new[] { Signed, Unsigned, Floating }.FirstOrDefault(one => one.Contains(from) && one.Contains(to)) is { } types
            ? Array.IndexOf(types, to) - Array.IndexOf(types, from)
            : null;

    private void CompareValues(TypePair pair, string from, string to, Change retyped)
    {
        var rejectsStrings = from != to && RejectsStrings(from, to);
        from = Bare(from);
        to = Bare(to);
        var widening = WideningOf(from, to);
        var isInteger = Signed.Contains(from) || Unsigned.Contains(from);
        if (from == to || widening > 0 || (!_isBinary && isInteger && to == Decimal))
        {
            if (rejectsStrings)
            {
                var remedy = "Let it read strings, with JsonNumberHandling.AllowReadingFromString.";
                Add(pair.Changes, retyped with { Remedy = remedy, Evidence = Evidence.Reading, IsOfNewValues = true });
            }

            return;
        }

        // JSON shows a value as it is, so the same text is the same value. The same bits need not be.
        if (!_isBinary)
        {
            var hasOtherFormat = FormatOf(from) is { } format && format != FormatOf(to);
            Add(
                pair.Changes,
                hasOtherFormat ? retyped : retyped with { Evidence = Evidence.Rewriting, IsOfNewValues = true }
            );
        }
        else if (widening < 0 && isInteger)
        {
            Add(pair.Changes, retyped with { Evidence = Evidence.Reading, IsOfNewValues = true });
        }
        else if (
            (Floating.Contains(from) && (widening < 0 || to == Decimal)) || (from == Decimal && Floating.Contains(to))
        )
        {
            var rounded = retyped with { Concerns = value => value is not null && IsRounded(value, from, to) };
            Add(pair.Changes, rounded with { IsOfNewValues = true });
        }
        else
        {
            Add(pair.Changes, retyped with { Concerns = static value => value is { IsBlank: false } });
        }
    }

    private static bool IsRounded(StoredValue value, string from, string to)
    {
        if (from == Decimal)
        {
            if (BinaryPayloads.DecimalOf(value) is not { } exact || Math.Abs(exact) >= (decimal)long.MaxValue)
            {
                return true;
            }

            var read = to == Floating[0] ? (decimal)(float)exact : (decimal)(double)exact;
            return read != exact;
        }

        if (BinaryPayloads.FloatOf(value) is not { } number)
        {
            return false;
        }

        if (to == Decimal)
        {
            return !(Math.Abs(number) < (double)decimal.MaxValue && (double)(decimal)number == number);
        }

        return !number.Equals((float)number);
    }

    // A new case can take the values of another, or make them ambiguous.
    private void CompareCases(TypePair pair, TypeLayout reading, string place)
    {
        pair.Members.AddRange(
            from written in pair.Written.AllMembers
            join heir in reading.AllMembers on written.Key equals heir.Key
            select new MemberPair(written) { Type = Pair(written.Type, heir.Type, place) }
        );
        if (pair.Members.Count < Math.Max(pair.Written.AllMembers.Length, reading.AllMembers.Length))
        {
            var change = new Change(place, "was stored with other cases", "Keep the cases of the union.");
            Add(pair.Changes, change with { Evidence = Evidence.Rewriting, IsOfNewValues = true });
        }
    }

    private void CompareEnums(TypePair pair, string owner, TypeLayout reading)
    {
        var written = pair.Written;
        var byName = reading.Values!.ToDictionary(static one => one.Name);
        var byNumber = reading.Values!.ToLookup(static one => one.Number);
        var texts = reading.Values!.Select(static one => one.Stored).ToHashSet();
        var hadNames = written.Values!.Select(one => _before.NameOf(owner, one.Name, one.Name)).ToHashSet();
        foreach (var value in written.Values!)
        {
            var place = $"{owner}.{value.Name}";
            if (written.Number is null)
            {
                if (!texts.Contains(value.Stored))
                {
                    Add(
                        pair.Changes,
                        new(place, $"was stored as '{value.Stored}', which names no value now", "Keep its name.")
                        {
                            Concerns = stored => stored?.Text?.Split(", ").Contains(value.Stored) ?? value.Number == 0,
                            Evidence = Evidence.Reading,
                            IsOfNewValues = true,
                        }
                    );
                }

                continue;
            }

            var name = _before.NameOf(owner, value.Name, value.Name);
            var heir = byNumber[value.Number].MinBy(one => one.Name != name && one.Name != value.Name);
            if (heir?.Name != value.Name)
            {
                After.Names[(owner, value.Name)] = heir?.Name;
            }

            // A combination of flags is stored as its flags, whatever its name means later.
            var isCombination = written.IsFlags && !long.IsPow2(value.Number);
            var isKept = heir is not null && (heir.Name == name || heir.Name == value.Name);
            var isMisread = name is null
                ? heir is not null
                : byName.ContainsKey(name) || (heir is not null && hadNames.Contains(heir.Name));
            if (!isCombination && !isKept && isMisread)
            {
                Add(
                    pair.Changes,
                    new(
                        place,
                        $"was stored as {value.Number}, which would read as {heir?.Name ?? "no named value"}",
                        "Give the values explicit numbers, and keep them."
                    )
                    {
                        Concerns = stored =>
                            NumberOf(stored, written.Number) is { } number
                            && (written.IsFlags ? (number & value.Number) != 0 : number == value.Number),
                    }
                );
            }
        }
    }

    // A binary payload has a small signed number with its sign in the lowest bit.
    private long? NumberOf(StoredValue? stored, string type)
    {
        if (stored is null)
        {
            return 0;
        }

        if (!Int128.TryParse(stored.Text?.TrimEnd('f'), CultureInfo.InvariantCulture, out var number))
        {
            return null;
        }

        if (!_isBinary || !Signed.Contains(type))
        {
            return unchecked((long)number);
        }

        if (!stored.Text!.EndsWith('f'))
        {
            return (long)(number >> 1) ^ -(long)(number & 1);
        }

        return number <= uint.MaxValue ? unchecked((int)(uint)number) : unchecked((long)number);
    }
}
