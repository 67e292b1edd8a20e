using System.Buffers;
using System.Reflection;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Invocation;
using Orleans.Serialization.Serializers;
using Orleans.Serialization.WireProtocol;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// A request of Orleans with a longer response timeout. Orleans takes the timeout from the request's class, and
/// discards an answer that comes later. This class stands in for the request within the sending silo. Other processes
/// receive the request itself.
/// </summary>
internal sealed class LongTimeoutRequest(IInvokable request, TimeSpan timeout) : IInvokable
{
    public IInvokable Request => request;

    public bool IsCancellable => request.IsCancellable;

    public TimeSpan? GetDefaultResponseTimeout() => timeout;

    public object? GetTarget() => request.GetTarget();

    public void SetTarget(ITargetHolder holder) => request.SetTarget(holder);

    public ValueTask<Response> Invoke() => request.Invoke();

    public int GetArgumentCount() => request.GetArgumentCount();

    public object? GetArgument(int index) => request.GetArgument(index);

    public void SetArgument(int index, object value) => request.SetArgument(index, value);

    public string GetMethodName() => request.GetMethodName();

    public string GetInterfaceName() => request.GetInterfaceName();

    public string GetActivityName() => request.GetActivityName();

    public MethodInfo GetMethod() => request.GetMethod();

    public Type GetInterfaceType() => request.GetInterfaceType();

    public CancellationToken GetCancellationToken() => request.GetCancellationToken();

    public bool TryCancel() => request.TryCancel();

    public void Dispose() => request.Dispose();

    public override string? ToString() => request.ToString();
}

/// <summary>Writes a <see cref="LongTimeoutRequest"/> as the request that it stands for.</summary>
[RegisterSerializer]
internal sealed class LongTimeoutRequestCodec(ICodecProvider codecs) : IFieldCodec<LongTimeoutRequest>
{
    /// <inheritdoc/>
    public void WriteField<TBufferWriter>(
        ref Writer<TBufferWriter> writer,
        uint fieldIdDelta,
        Type? expectedType,
        LongTimeoutRequest? value
    )
        where TBufferWriter : IBufferWriter<byte> =>
        codecs.GetCodec(value!.Request.GetType()).WriteField(ref writer, fieldIdDelta, expectedType, value.Request);

    /// <inheritdoc/>
    public LongTimeoutRequest ReadValue<TInput>(ref Reader<TInput> reader, Field field) =>
        throw new NotSupportedException($"A {nameof(LongTimeoutRequest)} is never sent as such.");
}
