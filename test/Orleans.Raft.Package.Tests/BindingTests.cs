using System.Reflection;
using Mono.Cecil;
using Xunit;

namespace Orleans.Raft.Package.Tests;

/// <summary>The packages are compiled against the oldest Orleans, so no compiler has compared them with the newest.</summary>
[Trait("Suite", "Quick")]
public sealed class BindingTests
{
    [Theory]
    [InlineData("Orleans.Raft")]
    [InlineData("Orleans.Raft.Admin")]
    [InlineData("Orleans.Raft.Client")]
    [InlineData("Orleans.Raft.Clustering")]
    [InlineData("Orleans.Raft.Engine")]
    [InlineData("Orleans.Raft.Migration")]
    [InlineData("Orleans.Raft.Rows")]
    [InlineData("Orleans.Raft.Storage")]
    [InlineData("Orleans.Raft.Streams")]
    [InlineData("Orleans.Raft.Testing")]
    public void The_newest_Orleans_has_each_member_that_a_package_uses_and_accepts_its_classes(string package)
    {
        var assembly = Assembly.Load(package);
        Assert.NotEmpty(assembly.GetTypes());

        using var resolver = new DefaultAssemblyResolver();
        resolver.AddSearchDirectory(AppContext.BaseDirectory);
        using var module = ModuleDefinition.ReadModule(assembly.Location, new() { AssemblyResolver = resolver });
        var used = module
            .GetMemberReferences()
            .Where(static member => !member.DeclaringType.IsArray)
            .Where(static member => member.DeclaringType.Scope.Name.StartsWith("Orleans.", StringComparison.Ordinal))
            .ToList();
        Assert.NotEmpty(used);
        Assert.Empty(used.Where(static member => member.Resolve() is null).Select(static member => member.FullName));

        // A method that a later Orleans has added to an interface has a default body. Unless ours is virtual, that one runs.
        Assert.Empty(
            from type in assembly.GetTypes()
            where type.IsClass
            from contract in type.GetInterfaces()
            from target in type.GetInterfaceMap(contract).TargetMethods
            where target?.DeclaringType is { IsInterface: true }
            let parameters = target.GetParameters().Select(static one => one.ParameterType).ToArray()
            where type.GetMethod(target.Name, parameters) is { IsStatic: false }
            select $"{type.Name}.{target.Name}"
        );
    }
}
