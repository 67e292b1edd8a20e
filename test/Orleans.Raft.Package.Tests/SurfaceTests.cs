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
        .. typeof(RaftEngineOptions).Assembly.GetExportedTypes(),
        .. typeof(RaftSingleActivationOptions).Assembly.GetExportedTypes(),
        .. typeof(IRaftBackups).Assembly.GetExportedTypes(),
        .. typeof(RaftReminderOptions).Assembly.GetExportedTypes(),
        .. typeof(RaftGrainStorageOptions).Assembly.GetExportedTypes(),
    ];

    [Fact]
    public void The_engine_is_internal_and_no_public_type_is_hidden_from_completion()
    {
        Assert.DoesNotContain(Types, type => type.Namespace!.EndsWith(".Engine", StringComparison.Ordinal));
        Assert.DoesNotContain(Types, type =>
            IsHidden(type) && !type.Namespace!.StartsWith("OrleansCodeGen", StringComparison.Ordinal)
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
