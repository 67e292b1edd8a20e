using Orleans.Raft;
using Tickets;

if (args is ["report", var voters])
{
    await Report.RunAsync(voters);
    return;
}

if (args is ["test"])
{
    await PurchaseTest.RunAsync();
    return;
}

var builder = WebApplication.CreateBuilder(args);
builder.UseOrleans(silo => silo.UseRaft().AddBoxOffice());

var app = builder.Build();
var grains = app.Services.GetRequiredService<IGrainFactory>();
var states = app.Services.GetRequiredService<IRaftStorageCatalog>();
app.MapRaftAdmin("/admin");

app.MapPost("/users/{user}/cents/{cents}", (string user, int cents) =>
    Answer(async () => $"{user} has {await grains.GetGrain<IWallet>(user).Add(cents)} cents.")
);
app.MapPost("/users/{user}/seats/{seat}", (string user, string seat) => Answer(async () =>
    {
        await grains.GetGrain<ISeat>(seat).Buy(user);
        return $"{user} has bought {seat}.";
    }));
app.MapGet("/users/{user}/seats", (string user) => Answer(async () =>
    {
        var page = await states.Query(BoxOffice.ByOwner).Equal(user).ToPageAsync(100);
        return string.Join(", ", page.Items.Select(item => item.GrainId.Key));
    }));
await app.RunAsync();

// Shows each error to the caller, which a real service would not do.
static async Task<string> Answer(Func<Task<string>> call)
{
    try
    {
        return $"{await call()}\n";
    }
    catch (Exception exception)
    {
        return $"{exception.GetType().Name}: {exception.GetBaseException().Message}\n";
    }
}
