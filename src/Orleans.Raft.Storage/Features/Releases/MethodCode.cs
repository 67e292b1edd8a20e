using System.Buffers.Binary;
using System.Reflection;
using System.Reflection.Emit;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Releases;

/// <summary>One instruction of a method.</summary>
/// <param name="Code">What it does.</param>
/// <param name="Operand">A <see cref="MemberInfo"/>, a text, or the bytes of a number.</param>
internal readonly record struct Instruction(OpCode Code, object Operand);

/// <summary>
/// Reads the compiled code of the application's methods, to learn what they touch without running them.
/// </summary>
internal static class MethodCode
{
    private static readonly Dictionary<short, OpCode> Codes = typeof(OpCodes)
        .GetFields()
        .Select(static one => (OpCode)one.GetValue(null)!)
        .ToDictionary(static one => one.Value);

    /// <summary>The instructions of a method and of all methods of the application that it calls, each once.</summary>
    public static IEnumerable<Instruction> Reached(MethodBase? method)
    {
        var seen = new HashSet<MethodBase>();
        var open = new Queue<MethodBase>(method is null ? [] : [method]);
        while (open.TryDequeue(out var next))
        {
            if (!seen.Add(next))
            {
                continue;
            }

            foreach (var instruction in Of(next))
            {
                yield return instruction;
                if (
                    instruction.Operand is MethodBase { DeclaringType: { } owner } called
                    && StateComparison.IsOfApplication(owner)
                )
                {
                    open.Enqueue(called);
                }
            }
        }
    }

    /// <summary>The fields that a method reads or writes, itself or through others.</summary>
    public static IEnumerable<FieldInfo> FieldsOf(MethodBase? method) =>
        Reached(method).Select(static one => one.Operand).OfType<FieldInfo>();

    public static IEnumerable<Instruction> Of(MethodBase method)
    {
        var body = method.GetMethodBody()?.GetILAsByteArray() ?? [];
        var ofType = method.DeclaringType?.GetGenericArguments();
        var ofMethod = method.IsGenericMethod ? method.GetGenericArguments() : null;
        for (var at = 0; at < body.Length; )
        {
            var code = Codes[
                body[at] == OpCodes.Prefix1.Value ? BinaryPrimitives.ReadInt16BigEndian(body.AsSpan(at)) : body[at]
            ];
            at += code.Size;
            var size = code.OperandType switch
            {
                OperandType.InlineNone => 0,
                OperandType.ShortInlineBrTarget or OperandType.ShortInlineI or OperandType.ShortInlineVar => 1,
                OperandType.InlineVar => 2,
                OperandType.InlineI8 or OperandType.InlineR => 8,
                OperandType.InlineSwitch => 4 + (4 * BitConverter.ToInt32(body, at)),
                _ => 4,
            };
            yield return new(
                code,
                code.OperandType switch
                {
                    OperandType.InlineString => method.Module.ResolveString(BitConverter.ToInt32(body, at)),
                    OperandType.InlineField
                    or OperandType.InlineMethod
                    or OperandType.InlineTok
                    or OperandType.InlineType => method.Module.ResolveMember(
                        BitConverter.ToInt32(body, at),
                        ofType,
                        ofMethod
                    )!,
                    _ => body[at..(at + size)],
                }
            );
            at += size;
        }
    }
}
