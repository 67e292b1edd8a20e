using System.Globalization;
using System.IO.Hashing;
using System.Reflection;
using System.Text;

namespace Orleans.Raft.Storage.Releases;

/// <summary>Tells whether the selectors of an index have the same code in two releases.</summary>
internal static class SelectorCode
{
    /// <summary>
    /// A hash of their instructions, of those that they call, and of the plain values that they read.
    /// </summary>
    public static uint HashOf(IEnumerable<Delegate> selectors)
    {
        var text = new StringBuilder();
        var seen = new HashSet<object>(ReferenceEqualityComparer.Instance);
        for (var open = new Queue<Delegate>(selectors); open.TryDequeue(out var next); )
        {
            foreach (var (code, operand) in seen.Add(next) ? MethodCode.Reached(next.Method) : [])
            {
                // The compiler numbers lambdas by their places in the source.
                var value =
                    operand is FieldInfo field && (field.IsStatic || field.DeclaringType!.IsInstanceOfType(next.Target))
                        ? field.GetValue(next.Target)
                        : null;
                text.Append(code.Value)
                    .Append(
                        operand switch
                        {
                            MemberInfo member => member.Name.StartsWith('<')
                                ? string.Concat(member.Name.Where(char.IsLetter))
                                : member.Name,
                            byte[] bytes => Convert.ToHexString(bytes),
                            _ => operand,
                        }
                    )
                    .Append(
                        value is IConvertible or IFormattable
                            ? Convert.ToString(value, CultureInfo.InvariantCulture)
                            : ""
                    );
                if (
                    value is Delegate captured
                    && operand is FieldInfo { IsStatic: false } or FieldInfo { IsInitOnly: true }
                )
                {
                    open.Enqueue(captured);
                }
            }
        }

        return XxHash32.HashToUInt32(Encoding.UTF8.GetBytes(text.ToString()));
    }
}
