using System.Diagnostics.Metrics;
using System.Globalization;
using ClusteringSilo;
using Orleans.Storage;

namespace ReleaseSilo;

/// <summary>Edits large states, which releases from 0.5.0 on store as patches over a base.</summary>
internal static class LargeStates
{
    private static int _patches;

    /// <summary>The patches that this process has sent since <see cref="CountPatches"/>.</summary>
    public static int Patches => Volatile.Read(ref _patches);

    /// <summary>Counts until the result is disposed of.</summary>
    public static IDisposable CountPatches()
    {
        var listener = new MeterListener
        {
            InstrumentPublished = static (instrument, listener) =>
            {
                if (instrument.Name == "orleans-raft-large-writes")
                {
                    listener.EnableMeasurementEvents(instrument);
                }
            },
        };
        listener.SetMeasurementEventCallback<long>(
            static (_, _, tags, _) =>
                Interlocked.Add(
                    ref _patches,
                    tags.ToArray().Count(static tag => tag is { Key: "form", Value: "patch" })
                )
        );
        listener.Start();
        return listener;
    }

    /// <summary>Writes the next number into a grain's large state. After a failure it must be written again.</summary>
    public static async Task<ProviderAnswer> EditAsync(IGrainStorage storage, string grain, string number)
    {
        var read = await StorageCaller.DoAsync(storage, "read", $"{grain}/large", null, null);
        if (read.Outcome != "done")
        {
            return read;
        }

        return Parse(number) - Parse(read.Text ?? "0") is 0 or 1
            ? await StorageCaller.DoAsync(storage, "write", $"{grain}/large", read.ETag, number)
            : read with
            {
                Outcome = "out-of-turn",
            };

        static int Parse(string text) => int.Parse(text, CultureInfo.InvariantCulture);
    }
}
