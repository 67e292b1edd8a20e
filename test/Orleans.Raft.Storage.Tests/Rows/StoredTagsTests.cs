using System.Reflection;
using Orleans.Raft.Storage.Rows;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Rows;

public sealed class StoredTagsTests
{
    [Fact]
    public void No_tag_is_used_twice_at_one_position()
    {
        var positions = typeof(StoredTags).GetNestedTypes();

        Assert.Contains(typeof(StoredTags.StateRows), positions);
        Assert.Empty(positions.SelectMany(UsedTwice));
    }

    [Fact]
    public void No_enum_of_bytes_has_a_value_twice()
    {
        var enums = Programs
            .ProductTypes.Where(static type => type.IsEnum && type.GetEnumUnderlyingType() == typeof(byte))
            .ToList();

        Assert.Contains(typeof(RowResult), enums);
        Assert.Empty(enums.SelectMany(UsedTwice));
    }

    [Fact]
    public void A_tag_that_a_lower_layer_has_taken_is_found() =>
        Assert.Equal(["Clashing: 255 is Mine and SplitChangeRecord"], UsedTwice(typeof(Clashing)));

    private static IEnumerable<string> UsedTwice(Type position) =>
        from tag in position.GetFields(BindingFlags.Public | BindingFlags.Static | BindingFlags.FlattenHierarchy)
        orderby tag.Name
        group tag.Name by tag.GetRawConstantValue() into names
        where names.Count() > 1
        select $"{position.Name}: {names.Key} is {string.Join(" and ", names)}";

    private abstract class Clashing : StoredTags.GroupRows
    {
        public const byte Mine = 255;
    }
}
