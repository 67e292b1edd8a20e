using System.Text;
using Mono.Cecil;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>A copy of a program in which Orleans' assemblies are rewritten, as a later release might differ.</summary>
internal sealed class ChangedOrleans : IDisposable
{
    private const string Prefix = "Renamed";

    private readonly TemporaryDirectory _copy = new();
    private readonly DefaultAssemblyResolver _resolver = new();
    private readonly string _original;

    public ChangedOrleans(string program)
    {
        _original = Path.GetDirectoryName(program)!;
        _resolver.AddSearchDirectory(_original);
        Program = Path.Combine(_copy.Path, Path.GetFileName(program));
        foreach (var file in Directory.GetFiles(_original))
        {
            File.Copy(file, Path.Combine(_copy.Path, Path.GetFileName(file)));
        }

        Directory.CreateSymbolicLink(Path.Combine(_copy.Path, "runtimes"), Path.Combine(_original, "runtimes"));
    }

    public string Program { get; }

    /// <summary>Renames types and members, given as <c>Type</c> or <c>Type.Member</c>, with all that refers to them.</summary>
    public void Rename(IReadOnlyCollection<string> names)
    {
        string[][] parts = [.. names.Distinct().Select(static name => name.Split('.'))];
        Rewrite([.. parts.Select(static name => name[^1])], modules =>
        {
            TypeDefinition[] types = [.. modules.SelectMany(static module => module.GetTypes())];
            var members = types
                .SelectMany(MembersOf)
                .Where(static member => member.DeclaringType is not null)
                .ToLookup(static member => member.Name);
            var all = types.Concat(modules.SelectMany(static module => module.GetTypeReferences())).ToList();
            var found = parts
                .Select(name =>
                    name is [var type, var member]
                        ? members[member]
                            .Where(one => OwnersOf(type, types).Contains(NameOf(one.DeclaringType)))
                            .ToList()
                        : [.. all.Where(one => NameOf(one) == name[0])]
                )
                .ToList();
            Assert.All(parts.Zip(found), static one => Assert.True(one.Second.Count > 0, string.Join('.', one.First)));
            foreach (var one in found.SelectMany(static some => some).Distinct())
            {
                one.Name = Prefix + one.Name;
            }
        });
    }

    /// <summary>Gives <see cref="Grain{TGrainState}"/> a second field for a storage, so that the right one is unknown.</summary>
    public void HideStorageOfGrain() => Rewrite(["Grain`1"], static modules =>
        {
            var grain = modules
                .Select(static module => module.GetType("Orleans.Grain`1"))
                .OfType<TypeDefinition>()
                .Single();
            var storage = grain.Fields.Single(static field => field.FieldType.Name == "IStorage`1");
            grain.Fields.Add(new FieldDefinition("_other", storage.Attributes, storage.FieldType));
        });

    public void Dispose()
    {
        _resolver.Dispose();
        _copy.Dispose();
    }

    private static string NameOf(TypeReference type) => type.GetElementType().Name.Split('`')[0];

    private static IEnumerable<string> OwnersOf(string name, TypeDefinition[] types) =>
        types.Where(type => type.Interfaces.Any(one => NameOf(one.InterfaceType) == name)).Select(NameOf).Append(name);

    // The members of a type, and those that its code refers to.
    private static IEnumerable<MemberReference> MembersOf(TypeDefinition type)
    {
        foreach (var method in type.Methods)
        {
            // An attribute that is not parsed would keep the former name of the method's state machine.
            _ = method.CustomAttributes.Sum(static one =>
                one.AttributeType.Name.EndsWith("StateMachineAttribute", StringComparison.Ordinal)
                    ? one.ConstructorArguments.Count
                    : 0
            );
        }

        var used = type
            .Methods.SelectMany(static method => method.Body?.Instructions ?? [])
            .Select(static instruction => instruction.Operand)
            .Select(static operand => operand is MethodReference method ? method.GetElementMethod() : operand)
            .Where(static operand => operand is MethodReference or FieldReference)
            .Cast<MemberReference>();
        return
        [
            .. type.Fields,
            .. type.Properties,
            .. type.Methods,
            .. type.Methods.SelectMany(static one => one.Overrides),
            .. used,
        ];
    }

    // Only the assemblies that have one of the names are read.
    private void Rewrite(string[] names, Action<ModuleDefinition[]> change)
    {
        ModuleDefinition[] modules =
        [
            .. from file in Directory.GetFiles(_original, "Orleans.*.dll")
            where !Path.GetFileName(file).StartsWith("Orleans.Raft", StringComparison.Ordinal)
            let bytes = File.ReadAllBytes(file)
            where names.Any(name => bytes.AsSpan().IndexOf(Encoding.UTF8.GetBytes(name)) >= 0)
            select ModuleDefinition.ReadModule(new MemoryStream(bytes), new() { AssemblyResolver = _resolver }),
        ];
        change(modules);
        foreach (var module in modules)
        {
            using (module)
            {
                module.Write(Path.Combine(_copy.Path, module.Name));
            }
        }
    }
}
