namespace RigApplication;

// The example of docs/guarantees.md#retrying-a-call.
public static class Calls
{
    public static async Task RetryAsync(Func<Guid, Task> call)
    {
        var id = Guid.CreateVersion7();
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                await call(id);
                return;
            }
            catch (Exception error) when (attempt < 30 && error is OrleansException or TimeoutException)
            {
                await Task.Delay(Random.Shared.Next(400 * attempt));
            }
        }
    }
}
