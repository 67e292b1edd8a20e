using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Reminders;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;
using Orleans.Serialization;

namespace Orleans.Raft.Storage.Tests.Splits;

/// <summary>
/// One family of <see cref="ModelGroup"/>s with its splits. The provider, the reminder table, the state machines and the
/// drivers are real. Each silo learns of splits late.
/// </summary>
internal sealed class SplitModel(string name, int groups, int seed, SlotRule rule = SlotRule.Grain)
{
    public const string States = "raft";
    public const string Service = "tests";

    private readonly List<ModelGroup> _groups = [];

    public EventOrder Order { get; } = new(seed);

    public CatalogFamily Family { get; set; } = new(name, groups, 1, 5, ["s1"]) { SlotRule = rule };

    /// <inheritdoc cref="ModelGroup.LosesOneIn"/>
    public int LosesOneIn
    {
        get;
        set
        {
            field = value;
            _groups.ForEach(group => group.LosesOneIn = value);
        }
    }

    /// <summary>A group of which one replica does not answer; null for none.</summary>
    public int? Incomplete { get; set; }

    public int FeatureLevel { get; set; } = FeatureLevels.Known;

    public ModelGroup this[int index]
    {
        get
        {
            while (_groups.Count <= index)
            {
                var origin = new GroupOrigin(new(name, _groups.Count), groups, Guid.AllBitsSet, Family.Incarnation)
                {
                    SlotRule = rule,
                    Taken = Family.OriginOf(_groups.Count)?.Slots,
                };
                _groups.Add(
                    new(origin.Id, () => new SplitMachine(origin, Create(origin)), Order) { LosesOneIn = LosesOneIn }
                );
            }

            return _groups[index];
        }
    }

    /// <summary>The services of a further silo.</summary>
    public ServiceProvider NewSilo(
        Action<RaftGrainStorageOptions>? configure = null,
        Action<IServiceCollection>? more = null
    )
    {
        var services = new ServiceCollection();
        services.AddLogging().AddSerializer().Configure<ClusterOptions>(options => options.ServiceId = Service);
        services.AddRaftGrainStorage(States, configure ?? (_ => { })).UseRaftReminderService();
        more?.Invoke(services);
        return services.AddSingleton<IRaftGroupFactory>(new Silo(this)).BuildServiceProvider();
    }

    /// <summary>Enters a split into the catalog, and returns the new group's index.</summary>
    public int Plan(int source)
    {
        var slots = Family.Slots()[source];
        var split = new GroupSplit(source, SlotRange.Of(slots.First + (slots.Count / 2), slots.Last), ["s1"]);
        Family = Family with { Splits = Family.Splits.Add(split) };
        return Family.Count - 1;
    }

    /// <summary>Runs drivers side by side, each of which is replaced when it fails, until the first has finished.</summary>
    public async Task DriveAsync(int target, int drivers = 1)
    {
        var split = Family.OriginOf(target)!;
        await await Task.WhenAny(Enumerable.Range(0, drivers).Select(_ => DriveAsync()));
        Family = Family with { Splits = Family.Splits.SetItem(target - groups, split with { IsDone = true }) };

        async Task DriveAsync()
        {
            while (!await TryDriveAsync(target))
            {
                await Order.YieldAsync(Order.Random.Next(1, 20));
            }
        }
    }

    /// <summary>Runs a driver once.</summary>
    public async Task<bool> TryDriveAsync(int target)
    {
        try
        {
            var driver = new SplitDriver(
                Family.OriginOf(target)!,
                target,
                new Port(this),
                new(400, 800, TimeSpan.FromMinutes(1))
            );
            return await driver.RunAsync();
        }
        catch (OutcomeUnknownException)
        {
            return false;
        }
    }

    private ISlotMachine Create(GroupOrigin origin) =>
        name == States ? StateMachineFactory.Create(origin, Service) : new SlotMachine(origin, new ReminderMachine());

    private sealed class Port(SplitModel model) : ISplitPort
    {
        public TimeSpan Now => TimeSpan.FromMilliseconds(model.Order.GetTimestamp() / 20);

        public bool IsDriving => true;

        public async Task<ReadOnlyMemory<byte>> ReadAsync(int group, ReadOnlyMemory<byte> query)
        {
            var answer = await model[group].ReadAsync(query, RaftReadOptions.Linearizable, default);

            // A driver that is paused acts on what it has read long before.
            await model.Order.YieldAsync(model.LosesOneIn > 0 && model.Order.Random.Next(20) == 0 ? 150 : 0);
            return answer;
        }

        public Task<ReadOnlyMemory<byte>> ProposeAsync(int group, ReadOnlyMemory<byte> command) =>
            model[group].ProposeAsync(command, default).AsTask();

        public int StepBytes => int.MaxValue;

        public async Task RestAsync(TimeSpan took, double weight) =>
            await model.Order.YieldAsync((int)Math.Min(4 * weight * took.TotalMilliseconds, 20));

        public Task<bool> IsEverywhereAsync(int group, long index) => Task.FromResult(group != model.Incomplete);
    }

    private sealed class Silo(SplitModel model) : IRaftGroupFactory, IFamilyCatalog
    {
        private CatalogFamily _known = model.Family;

        public int FeatureLevel => model.FeatureLevel;

        public IRaftGroup GetGroup(string name, int index) => model[index];

        public ValueTask<int> CountGroupsAsync(string name, CancellationToken cancellationToken) => new(_known.Count);

        public ValueTask<CatalogFamily> FindFamilyAsync(string name, CancellationToken cancellationToken) =>
            new(_known);

        public CatalogFamily Find(string name) => _known = model.Order.Random.Next(40) == 0 ? model.Family : _known;

        public (TimeSpan Timeout, TimeProvider Time) BudgetOf(string name) => (TimeSpan.FromMinutes(3), model.Order);
    }
}
