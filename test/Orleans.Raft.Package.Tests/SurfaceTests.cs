using System.ComponentModel;
using System.Reflection;
using Orleans.Configuration;
using Xunit;

namespace Orleans.Raft.Package.Tests;

/// <summary>What a user sees of the public API in an editor.</summary>
public sealed class SurfaceTests
{
    private static readonly Type[] Types =
    [
        .. typeof(RaftOptions).Assembly.GetExportedTypes(),
        .. typeof(RaftGrainStorageOptions).Assembly.GetExportedTypes(),
    ];

    [Fact]
    public void Contracts_of_stores_and_the_engine_are_hidden_from_completion_and_what_users_need_is_not()
    {
        var engine = Types.Where(type => type.Namespace!.EndsWith(".Engine", StringComparison.Ordinal));
        Assert.All([typeof(ILogStore), typeof(IStateStore), .. engine], type => Assert.True(IsHidden(type), type.Name));
        Assert.All([typeof(IStateMachine), typeof(IStateRows), typeof(StateRow), typeof(IRaftGroup)], type =>
            Assert.False(IsHidden(type), type.Name)
        );
    }

    [Fact]
    public void Every_method_that_reports_progress_has_an_overload_without_it()
    {
        var extensions = Types
            .SelectMany(type => type.GetMethods(BindingFlags.Public | BindingFlags.Static))
            .Select(method => Signature(method.Name, TypesOf(method)))
            .ToHashSet();
        var reporting = Types
            .Where(type => type.IsInterface)
            .SelectMany(type => type.GetMethods())
            .Where(method => TypesOf(method).Any(IsProgress))
            .ToArray();
        Assert.NotEmpty(reporting);
        Assert.All(reporting, method =>
            Assert.Contains(
                Signature(method.Name, [method.DeclaringType!, .. TypesOf(method).Where(type => !IsProgress(type))]),
                extensions
            )
        );
    }

    private static bool IsHidden(Type type) =>
        type.GetCustomAttribute<EditorBrowsableAttribute>()?.State is EditorBrowsableState.Never;

    private static bool IsProgress(Type type) => type.Name == typeof(IProgress<>).Name;

    private static IEnumerable<Type> TypesOf(MethodInfo method) =>
        method.GetParameters().Select(each => each.ParameterType);

    private static string Signature(string name, IEnumerable<Type> parameters) =>
        $"{name}({string.Join(", ", parameters)})";
}
