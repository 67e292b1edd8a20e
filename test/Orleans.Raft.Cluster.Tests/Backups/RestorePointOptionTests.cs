using System.Globalization;
using System.IO.Compression;
using System.Text;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>Times, spans and files of keys. Needs no silos.</summary>
[Trait("Suite", "Quick")]
[Trait("Pace", "Light")]
public sealed class RestorePointOptionTests : IDisposable
{
    private static readonly DateTimeOffset Now = new(2027, 1, 5, 15, 0, 0, TimeSpan.Zero);

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("now", "2027-01-05T15:00:00.000Z")]
    [InlineData("90s", "2027-01-05T14:58:30.000Z")]
    [InlineData("10m", "2027-01-05T14:50:00.000Z")]
    [InlineData("2h30m", "2027-01-05T12:30:00.000Z")]
    [InlineData("1d", "2027-01-04T15:00:00.000Z")]
    [InlineData("2027-01-05T14:30:00Z", "2027-01-05T14:30:00.000Z")]
    [InlineData("2027-01-05T15:30+01:00", "2027-01-05T14:30:00.000Z")]
    [InlineData("2027-01-05 09:00:00,25 -0530", "2027-01-05T14:30:00.250Z")]
    [InlineData("20270105T163000+02", "2027-01-05T14:30:00.000Z")]
    [InlineData("2027-01-05t14:30:00.123456789z", "2027-01-05T14:30:00.124Z")]
    public void A_time_means_the_same_in_every_culture(string text, string expected)
    {
        var before = CultureInfo.CurrentCulture;
        var other = (CultureInfo)CultureInfo.InvariantCulture.Clone();
        (other.DateTimeFormat.TimeSeparator, other.NumberFormat.NumberDecimalSeparator) = (".", ",");
        try
        {
            CultureInfo.CurrentCulture = other;
            Assert.Equal(expected, RestorePointTime.Show(RestorePointTime.Parse(text, Now)));
        }
        finally
        {
            CultureInfo.CurrentCulture = before;
        }
    }

    [Theory]
    [InlineData("restore --at 2020-01-05T14:30:00", "no time zone")]
    [InlineData("restore --at 2020-01-05", "a whole day")]
    [InlineData("restore --at 2999-01-05T14:30:00Z", "in the future")]
    [InlineData("restore --at 2020-02-30T14:30:00Z", "does not exist")]
    [InlineData("restore --at 2020-01-05T14:30:00+15:00", "does not exist")]
    [InlineData("restore --at 999999999d", "before the year 1970")]
    [InlineData("restore --at 10", "is not a time")]
    [InlineData("restore --at 1M", "is not a time")]
    [InlineData("restore --at 01/05/2020", "is not a time")]
    [InlineData("restore", "either the backup's name, or --at")]
    [InlineData("restore nightly --at now", "either the backup's name, or --at")]
    [InlineData("restore nightly --accept-older", "need --at")]
    [InlineData("state get till 1 --cluster 5d0c91e2", "need --at")]
    [InlineData("backup download --to there", "either the backup's name, or --at")]
    [InlineData("backup verify nightly --key-file keys", "--key-file needs --from")]
    [InlineData("state restore till 1", "--from with a backup, or --at")]
    public async Task A_doubtful_choice_is_refused_with_the_reason(string line, string reason)
    {
        var run = await RunAsync(line);
        Assert.True(run.Code == ExitCode.Misused && run.Errors.Contains(reason, StringComparison.Ordinal), $"{run}");
    }

    [Fact]
    public void Chains_make_one_span_until_a_gap_or_a_damaged_increment()
    {
        RaftBackup[] backups = [Full(0, 60), Full(60, 30), Full(120, 60), Full(300, 0)];
        Assert.Equal([(120, 180, 61), (0, 90, 92)], SpansOf(BackupMetadata.None));
        var damaged = IncrementName.New(backups[2].Name, 11, Now.AddMinutes(131));
        Assert.Equal([(120, 131, 11), (0, 60, 61)], SpansOf(new() { Damaged = $"{damaged} {backups[1].Name}" }));

        IEnumerable<(double, double, int)> SpansOf(BackupMetadata notes) =>
            RestorePointSpan
                .Of([.. backups, backups[0]], notes)
                .Select(span => ((span.From - Now).TotalMinutes, (span.Until - Now).TotalMinutes, span.Marks));

        static RaftBackup Full(int minute, int increments) =>
            new()
            {
                Name = BackupNames.New(Now.AddMinutes(minute)),
                Id = Guid.NewGuid(),
                Time = Now.AddMinutes(minute),
                Chain =
                    increments == 0
                        ? null
                        : new() { Increments = increments, Until = Now.AddMinutes(minute + increments) },
            };
    }

    [Theory]
    [InlineData("utf-8", false)]
    [InlineData("utf-8", true)]
    [InlineData("utf-16", true)]
    [InlineData("utf-16", false)]
    [InlineData("utf-16BE", true)]
    public void Keys_are_read_as_editors_and_shells_save_them(string name, bool hasRestorePoint)
    {
        var (file, encoding) = (Path.Combine(_directory.Path, "keys"), Encoding.GetEncoding(name));
        string[] keys =
        [
            RestorePoints.NewKey(),
            RestorePoints.NewKey(),
            new('a', 64),
            RestorePoints.NewKey(),
            RestorePoints.NewKey(),
        ];
        var text =
            $"{keys[0]}\r\n\r\n# Older keys\r\n2026 = {keys[1]}\nOrleans__Raft__Backup__Keys__2025=\"{keys[2]}\"\n";
        File.WriteAllBytes(file, [.. hasRestorePoint ? encoding.GetPreamble() : [], .. encoding.GetBytes(text)]);
        var read = KeyFiles.Read([file], $"2026={keys[3]},{keys[4]}");
        Assert.Equal(keys, read.Values);
        Assert.Equal(keys[1], read["2026"]);
    }

    [Fact]
    public void A_mistake_in_the_keys_is_reported_without_them()
    {
        var key = RestorePoints.NewKey();
        foreach (
            var (files, variable) in new (string[], string?)[] { ([key], null), ([], key[1..]), ([], $"{key} {key}") }
        )
        {
            var error = Assert.Throws<CommandException>(() => KeyFiles.Read(files, variable));
            Assert.DoesNotContain(key[5..15], error.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task The_backup_of_release_0_2_0_is_a_restore_point_whose_records_can_be_read()
    {
        await ZipFile.ExtractToDirectoryAsync(
            Path.Combine(AppContext.BaseDirectory, "events-0.2.0.zip"),
            _directory.Path
        );
        var sink = new RaftBackupDirectory(Path.Combine(_directory.Path, "backups"));
        Assert.Equal("golden", (await sink.FindBackupAtAsync(DateTimeOffset.MaxValue))!.Name);
        var run = await RunAsync($"backup verify golden --from {sink} --json");
        Assert.True(run.Code == 0 && run.Json.Is("areRecordsRead"), $"{run}");
    }

    // The address is that of a closed port of this machine.
    private static async Task<ToolRun> RunAsync(string line)
    {
        using var output = new StringWriter();
        using var errors = new StringWriter();
        string[] arguments = [.. line.Split(' '), "--url", $"http://127.0.0.1:{SiloSet.FreePorts(1)[0]}"];
        return new(await CommandLine.RunAsync(arguments, TextReader.Null, output, errors), $"{output}", $"{errors}");
    }
}
