using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Reminders;
using Samples;

// A reminder on three silos that need no database. Kill the process and start it again: the reminder goes on.
//   dotnet run --project samples/Reminders [-- DATA [FIRST-PORT]]
const int Ticks = 3;
var data = args.Length > 0 ? args[0] : "reminder-data";
var port = args.Length > 1 ? int.Parse(args[1]) : 12411;

// A silo that stops cancels its reads of the table, and Orleans logs each of them as an error.
var done = false;

await using var silos = new ThreeSilos(data, port, silo =>
    silo.UseRaftReminderService()
        .ConfigureLogging(log => log.AddFilter("Orleans.Runtime.Reminder", level => level >= LogLevel.Error && !done))
        .ConfigureServices(services =>
            services.Configure<ReminderOptions>(options =>
                options.MinimumReminderPeriod = TimeSpan.FromSeconds(1) // a minute without this
            )
        )
);
Console.WriteLine($"Starting {string.Join(", ", ThreeSilos.Names)}; data in {Path.GetFullPath(data)}.");
await silos.StartAsync();

var alarm = silos[0].GetRequiredService<IGrainFactory>().GetGrain<IAlarm>("a");
Console.WriteLine(await alarm.SetAsync() ? "The reminder is new." : "The reminder is there from an earlier run.");
for (var tick = 1; tick <= Ticks; tick++)
{
    var status = await Alarm.Ticks.Reader.ReadAsync();
    Console.WriteLine(
        $"Tick {tick}: due at {status.CurrentTickTime:T}, the first one ever at {status.FirstTickTime:T}."
    );
}

done = true;
