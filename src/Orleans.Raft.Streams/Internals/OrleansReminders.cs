using System.Reflection;

namespace Orleans.Raft;

/// <summary>What Orleans' reminder service can do and tell, and has no public member for.</summary>
internal static class OrleansReminders
{
    /// <summary>What a silo loses if <see cref="FindDifferences"/> finds some.</summary>
    public const string Loss =
        "After a restore, reminders may start only with Orleans' next periodic refresh, and the status may not show "
        + "that they are stopped.";

    private const BindingFlags Members = BindingFlags.Instance | BindingFlags.NonPublic;

    private static readonly Type? Service = typeof(IReminderService).Assembly.GetType(
        "Orleans.Runtime.ReminderService.LocalReminderService"
    );

    private static readonly MethodInfo? Read = Service?.GetMethod("ReadAndUpdateReminders", Members, Type.EmptyTypes);
    private static readonly FieldInfo? IsDelivering = Service?.GetField("_isDeliveringReminders", Members);

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services)
    {
        if (Read?.ReturnType != typeof(Task))
        {
            yield return "LocalReminderService lacks the method ReadAndUpdateReminders";
        }

        if (IsDelivering?.FieldType != typeof(bool))
        {
            yield return "LocalReminderService lacks the field _isDeliveringReminders";
        }
    }

    /// <summary>Makes the service read all reminders of its silo now, as it does at each periodic refresh.</summary>
    public static Task RefreshAsync(IReminderService? service)
    {
        if (service is not IGrainContext context || service.GetType() != Service || Read?.ReturnType != typeof(Task))
        {
            return Task.CompletedTask;
        }

        var reading = new Task<Task>(Read.CreateDelegate<Func<Task>>(service));
        context.Scheduler.QueueTask(reading);
        return reading.Unwrap();
    }

    /// <summary>Whether the service is known to deliver no reminders.</summary>
    public static bool IsStopped(IReminderService? service) =>
        service?.GetType() == Service && IsDelivering?.GetValue(service) is false;
}
