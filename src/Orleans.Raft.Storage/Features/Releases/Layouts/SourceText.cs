using System.Reflection;
using System.Runtime.CompilerServices;

namespace Orleans.Raft.Storage.Releases;

/// <summary>Spells a type as C# does, without namespaces.</summary>
internal static class SourceText
{
    public static string Of(NullabilityInfo type)
    {
        var plain = Nullable.GetUnderlyingType(type.Type) ?? type.Type;
        var arguments = string.Join(", ", type.GenericTypeArguments.Select(Of));
        var text = plain switch
        {
            { IsArray: true } => $"{Of(type.ElementType!)}[{new string(',', plain.GetArrayRank() - 1)}]",
            { IsGenericType: true, IsValueType: true } when plain.IsAssignableTo(typeof(ITuple)) => $"({arguments})",
            { IsGenericType: true } => $"{plain.Name.Split('`')[0]}<{arguments}>",
            { Namespace: nameof(System) } => KeywordOf(plain.Name),
            _ => plain.Name,
        };
        return type.ReadState is NullabilityState.Nullable && !plain.IsGenericParameter ? $"{text}?" : text;
    }

    private static string KeywordOf(string name) =>
        name switch
        {
            nameof(Boolean) => "bool",
            nameof(Int16) => "short",
            nameof(UInt16) => "ushort",
            nameof(Int32) => "int",
            nameof(UInt32) => "uint",
            nameof(Int64) => "long",
            nameof(UInt64) => "ulong",
            nameof(Single) => "float",
            nameof(Byte)
            or nameof(SByte)
            or nameof(Char)
            or nameof(Double)
            or nameof(Decimal)
            or nameof(String)
            or nameof(Object) => name.ToLowerInvariant(),
            _ => name,
        };
}
