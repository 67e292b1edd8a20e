namespace RigApplication;

/// <summary>A grain whose class is in the assembly that the setting <c>Grains</c> names: a build of test/RigReleases.</summary>
public interface IOrderGrain : IGrainWithIntegerKey
{
    Task PlaceAsync(int cents);

    Task<string> DescribeAsync();
}
