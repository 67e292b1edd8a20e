using System.Reflection;
using System.Runtime.Loader;
using System.Text;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Serialization.Configuration;
using Orleans.Serialization.TypeSystem;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Releases;

/// <summary>
/// One release of an application, compiled with Orleans' generator. All releases have the same names.
/// </summary>
/// <remarks>
/// Each case has a namespace of its own, with the state class <c>S</c> and its hooks <c>H</c>. In its source,
/// <c>[G]</c> stands for <c>[GenerateSerializer]</c>, <c>[3]</c> before a member for <c>[Id(3)] public</c>, and
/// <c>{;}</c> for <c>{ get; set; }</c>.
/// </remarks>
internal sealed partial class CompiledRelease
{
    public const char Binary = 'B';
    public const char Newtonsoft = 'N';
    public const char SystemText = 'S';

    private const string Usings =
        "using System; using System.Collections.Generic; using System.Collections.Immutable; using "
        + "System.Collections.ObjectModel; using System.Linq; "
        + "using System.Net; using Orleans; using Orleans.Concurrency; using Nj = Newtonsoft.Json; using Sj = "
        + "System.Text.Json.Serialization;";

    private static readonly MetadataReference[] References =
    [
        .. ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!)
            .Split(Path.PathSeparator)
            .Where(static one => Used().IsMatch(Path.GetFileName(one)))
            .Select(static one => MetadataReference.CreateFromFile(one)),
    ];

    private readonly Assembly _assembly;
    private readonly ServiceProvider _services;
    private readonly Dictionary<(char, int?), Release> _releases = [];

    /// <param name="cases">The sources.</param>
    /// <param name="needsCodecs">
    /// Whether the case of a number is used with the binary serializer. Generating and compiling its codecs takes far
    /// longer than all that a test does with them.
    /// </param>
    public CompiledRelease(IEnumerable<string> cases, Func<int, bool>? needsCodecs = null)
    {
        var sources = cases
            .Index()
            .ToLookup(
                one => needsCodecs?.Invoke(one.Index) ?? true,
                static one =>
                    $"\nnamespace C{one.Index} {{ {Expanded(one.Item).Replace("NAMESPACE", $"C{one.Index}")} }}"
            );
        var generators = Assembly
            .LoadFrom(Path.Combine(AppContext.BaseDirectory, "generator", "Orleans.CodeGenerator.dll"))
            .GetTypes()
            .Where(static one => one.IsDefined(typeof(GeneratorAttribute)))
            .Select(Activator.CreateInstance)
            .Select(static one => one as ISourceGenerator ?? ((IIncrementalGenerator)one!).AsSourceGenerator());
        var options = new CSharpCompilationOptions(
            OutputKind.DynamicallyLinkedLibrary,
            nullableContextOptions: NullableContextOptions.Annotations
        );
        CSharpGeneratorDriver
            .Create(generators)
            .RunGeneratorsAndUpdateCompilation(
                CSharpCompilation.Create("Shop", [Parse(sources[true])], References, options),
                out var compilation,
                out var found
            );

        // Each serializer in this process would otherwise find the assembly by itself.
        foreach (var tree in compilation.SyntaxTrees.Where(static one => $"{one}".Contains("ApplicationPart")))
        {
            var text = string.Join(
                '\n',
                $"{tree}".Split('\n').Where(static line => !line.Contains("ApplicationPart", StringComparison.Ordinal))
            );
            compilation = compilation.ReplaceSyntaxTree(tree, CSharpSyntaxTree.ParseText(text));
        }

        compilation = compilation.AddSyntaxTrees(Parse(sources[false]));
        var image = new MemoryStream();
        var errors = found
            .Concat(compilation.Emit(image).Diagnostics)
            .Where(static one => one.Severity is DiagnosticSeverity.Error)
            .ToList();
        Assert.True(errors is [], string.Join('\n', errors));
        image.Position = 0;
        _assembly = new AssemblyLoadContext(name: null).LoadFromStream(image);
        IServiceCollection hooks = new ServiceCollection();
        _assembly.GetTypes().Where(static one => one.Name is "H").ToList().ForEach(one => hooks.AddSingleton(one));

        // Json.NET reads only the classes that Orleans allows, which are otherwise those with codecs.
        var serializable = _assembly
            .GetTypes()
            .Where(static one => one.IsDefined(typeof(GenerateSerializerAttribute), inherit: false))
            .Select(static one => one.FullName!);
        _services = hooks
            .AddLogging()
            .AddSerializer(serializer => serializer.AddAssembly(_assembly))
            .Configure<TypeManifestOptions>(manifest => manifest.AllowedTypes.UnionWith(serializable))
            .PostConfigure<TypeManifestOptions>(SharedStackCodec.ReplaceIn)
            .AddSingleton<TypeResolver>(new Resolver(_assembly))
            .BuildServiceProvider();
    }

    public DeclaredKind KindOf(int number) =>
        new(GrainType.Create("shop"), "state", _assembly.GetType($"C{number}.S", throwOnError: true)!);

    /// <summary>Calls a static method of a case's class <c>T</c>; null if there is none.</summary>
    public object? Call(int number, string method, params object?[] arguments) =>
        _assembly.GetType($"C{number}.T")?.GetMethod(method)?.Invoke(null, arguments);

    /// <summary>A case may change the settings of the JSON serializers, with <c>T.Configure</c>.</summary>
    public Release With(char serializer, int? number = null)
    {
        number = _assembly.GetType($"C{number}.T")?.GetMethod("Configure") is null ? null : number;
        lock (_releases)
        {
            return _releases.TryGetValue((serializer, number), out var known)
                ? known
                : _releases[(serializer, number)] = Create(serializer, new(), number);
        }
    }

    public Release Create(char serializer, RaftGrainStorageOptions options, int? number = null)
    {
        var (json, text) = (new OrleansJsonSerializerOptions(), new SystemTextJsonGrainStorageSerializerOptions());
        Call(number ?? -1, "Configure", json.JsonSerializerSettings, text.JsonSerializerOptions);
        json.JsonSerializerSettings.SerializationBinder = new OrleansJsonSerializationBinder(
            _services.GetRequiredService<TypeConverter>(),
            _services.GetRequiredService<TypeResolver>()
        );
        IGrainStorageSerializer own = serializer switch
        {
            Binary => new OrleansGrainStorageSerializer(_services.GetRequiredService<Serializer>()),
            Newtonsoft => new JsonGrainStorageSerializer(new(Options.Create(json))),
            _ => new SystemTextJsonGrainStorageSerializer(Options.Create(text)),
        };
        return new(
            "raft",
            options,
            new(
                "raft",
                new(own, IsDefault: false, Silo: null),
                router: null!,
                new(_services.GetRequiredService<Serializer>(), _services),
                new(_services),
                TimeProvider.System,
                NullLogger.Instance
            ),
            _services
        );
    }

    private static SyntaxTree Parse(IEnumerable<string> namespaces) =>
        CSharpSyntaxTree.ParseText(Usings + string.Concat(namespaces));

    private static string Expanded(string source) =>
        Member()
            .Replace(source, "[Id($1)] public ")
            .Replace("[G]", "[GenerateSerializer] public")
            .Replace("{;}", "{ get; set; }");

    [GeneratedRegex(@"(?<=\s)\[(\d+)\] (?=[\w(])")]
    private static partial Regex Member();

    [GeneratedRegex(
        @"^(System\.|netstandard|Newtonsoft|Orleans\.Serialization|Orleans\.Core\.Abs|Microsoft\.Extensions\.(Options|DependencyInjection))"
    )]
    private static partial Regex Used();

    private sealed class Resolver(Assembly own) : TypeResolver
    {
        public override Type ResolveType(string name) =>
            TryResolveType(name, out var type) ? type : throw new TypeAccessException(name);

        public override bool TryResolveType(string name, out Type type)
        {
            type = Type.GetType(
                name,
                assembly => assembly.Name == "Shop" ? own : Assembly.Load(assembly),
                (assembly, one, _) => assembly?.GetType(one) ?? own.GetType(one) ?? Type.GetType(one)
            )!;
            return type is not null;
        }
    }
}

/// <summary>The history and the stored states of one case, through its releases.</summary>
internal sealed class Deployments(int number, char serializer)
{
    private ReleaseHistory _history = ReleaseHistory.Empty;
    private readonly Dictionary<Release, ValueCheck> _values = [];

    public List<StoredPayload> Stored { get; } = [];

    /// <summary>Starts a release. Returns its refusal, or null.</summary>
    public async Task<string?> StartAsync(CompiledRelease compiled, Release? release = null)
    {
        release ??= compiled.With(serializer, number);
        var (kind, writer) = (compiled.KindOf(number), release.Serializers.Writer!);
        var check = new ReleaseCheck(_history);
        check.Refusals.AddRange(release.ContractOf(writer)!.FaultsOf(kind.Stored));
        await new LayoutCheck(release, kind, new(_ => Stored.ToAsyncEnumerable()), isRunning: false).RunAsync(
            check,
            writer
        );
        _history = check.Refusal is null ? ReleaseHistory.Decode(check.History.Encode()) : _history;
        return check.Refusal;
    }

    /// <summary>Stores a state, unless it would not be read back.</summary>
    public bool TryAdd(CompiledRelease compiled, object state)
    {
        var (release, kind) = (compiled.With(serializer, number), compiled.KindOf(number));
        var writer = release.Serializers.Writer!;
        var bytes = TypedSerializer.For(kind.Stored, writer).Write(state);
        var values = _values[release] = _values.GetValueOrDefault(release) ?? new(release.ContractOf(writer), []);
        var find = typeof(ValueCheck).GetMethod(nameof(ValueCheck.FindLost))!.MakeGenericMethod(kind.Stored);
        object? lost;
        try
        {
            lost = find.Invoke(values, [state, writer, new BinaryData(bytes)]);
        }
        catch (TargetInvocationException failure)
            when (failure.InnerException
                    is System.Text.Json.JsonException
                        or Newtonsoft.Json.JsonException
                        or InvalidCastException
                        or ArgumentException
            )
        {
            // The payload can't be read, which fails a write too.
            return false;
        }

        Stored.AddRange(
            lost is null ? [new(writer.SerializerId, release.LayoutOf(kind, writer.SerializerId)!.Tag, bytes)] : []
        );
        return lost is null;
    }

    /// <summary>Null if the serializer rejects the state, as System.Text.Json does with a cycle.</summary>
    public ReadOnlyMemory<byte>? TrySerialize(CompiledRelease compiled, object state)
    {
        try
        {
            return SerializerOf(compiled).Write(state);
        }
        catch (Exception failure) when (failure is System.Text.Json.JsonException or EncoderFallbackException)
        {
            return default(ReadOnlyMemory<byte>?);
        }
    }

    public object Read(CompiledRelease compiled, int at) => Read(compiled, Stored[at].Bytes);

    public object Read(CompiledRelease compiled, ReadOnlyMemory<byte> payload) => SerializerOf(compiled).Read(payload)!;

    public KindView ViewOf(CompiledRelease compiled) =>
        new(compiled.With(serializer, number), compiled.KindOf(number), _history);

    /// <summary>Replaces a state as a grain's write does. Returns the members for which it is refused.</summary>
    public string[] Replace(CompiledRelease compiled, int at, object state)
    {
        var (release, kind) = (compiled.With(serializer, number), compiled.KindOf(number));
        var id = release.Serializers.Writer!.SerializerId;
        var kept = ViewOf(compiled)
            .Keep(Stored[at], id, TypedSerializer.For(kind.Stored, release.Serializers.Writer).Write(state));
        Stored[at] = kept.Lost is []
            ? new(id, kept.Layout ?? release.LayoutOf(kind, id)!.Tag, kept.Payload)
            : Stored[at];
        return [.. kept.Lost.Select(static one => one.Place.Split('.')[^1])];
    }

    private TypedSerializer SerializerOf(CompiledRelease compiled) =>
        TypedSerializer.For(compiled.KindOf(number).Stored, compiled.With(serializer, number).Serializers.Writer!);
}
