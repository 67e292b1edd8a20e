using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Options;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Releases;

/// <summary>The rules of Orleans' <see cref="SystemTextJsonGrainStorageSerializer"/>, from its type metadata.</summary>
internal sealed class SystemTextJsonContract(
    IGrainStorageSerializer serializer,
    JsonSerializerOptions json,
    StateShapes shapes
) : JsonContract(serializer, shapes)
{
    /// <inheritdoc/>
    protected override string HowToStore => "Give it a public setter, or [JsonInclude].";

    public static Contract? Of(SystemTextJsonGrainStorageSerializer serializer, StateShapes shapes)
    {
        var options = FindIn<IOptions<SystemTextJsonGrainStorageSerializerOptions>>(
            serializer
        )?.Value.JsonSerializerOptions;
        options?.MakeReadOnly(populateMissingResolver: true);
        return options is null ? null : new SystemTextJsonContract(serializer, options, shapes);
    }

    public static Contract Of(JsonSerializerOptions settings, StateShapes shapes)
    {
        var options = new JsonSerializerOptions(settings);
        options.MakeReadOnly(populateMissingResolver: true);
        return new SystemTextJsonContract(new Converting(options), options, shapes);
    }

    /// <inheritdoc/>
    protected override string Use(Type type, object converter) =>
        (Nullable.GetUnderlyingType(type) ?? type).IsEnum && converter is JsonConverter own && own.CanConvert(type)
            ? Use(type, "by converter", _ =>
            {
                var options = new JsonSerializerOptions { Converters = { own } };
                return EnumOf(Nullable.GetUnderlyingType(type) ?? type, value =>
                    $"{JsonSerializer.SerializeToElement(value, type, options)}"
                );
            })
            : base.Use(type, converter);

    /// <inheritdoc/>
    protected override IGrainStorageSerializer SerializerWith(object converter)
    {
        var options = new JsonSerializerOptions(json);
        options.Converters.Insert(0, (JsonConverter)converter);
        return new Converting(options);
    }

    /// <inheritdoc/>
    protected override object?[] ArgumentsOf(ConstructorInfo constructor) =>
        [.. constructor.GetParameters().Select(static one => one.HasDefaultValue ? Type.Missing : null)];

    /// <inheritdoc/>
    protected override string? VariantOf(Type type) =>
        json.NumberHandling is not JsonNumberHandling.Strict && IsNumber(type) ? $"with {json.NumberHandling}" : null;

    /// <inheritdoc/>
    protected override TypeLayout Describe(Type type)
    {
        if (
            IsPlain(type) && !json.Converters.Any(one => StateShapes.MayBeStored(one.GetType()) && one.CanConvert(type))
        )
        {
            return PlainOf(type);
        }

        var info = json.GetTypeInfo(type);
        var layout = info.Kind switch
        {
            JsonTypeInfoKind.Enumerable => ListOf(type, info.ElementType!),
            JsonTypeInfoKind.Dictionary => MapOf(type, info.KeyType!, info.ElementType!),
            JsonTypeInfoKind.Object => ClassOf(type, info),
            JsonTypeInfoKind.Union => new(info.TypeClassifier is null ? TypeLayout.Union : TypeLayout.ClassifiedUnion)
            {
                Members =
                [
                    .. info.UnionCases.Select(one =>
                        Part(StoredValue.Case + StateShapes.NameOf(one.CaseType), one.CaseType)
                    ),
                ],
            },
            _ => type == typeof(object) ? new(TypeLayout.Any) : ConvertedOf(type),
        };
        return layout with
        {
            HasReferences =
                info.Kind is not JsonTypeInfoKind.None
                && json.ReferenceHandler is { } references
                && references != ReferenceHandler.IgnoreCycles,
        };
    }

    private static bool IsNumber(Type type) =>
        type != typeof(char) && Array.Exists(type.GetInterfaces(), static one => one.Name == "INumber`1");

    // The handling of a member also holds for the numbers in its collections.
    private string UseNumbers(Type type, JsonNumberHandling? handling)
    {
        var plain = Nullable.GetUnderlyingType(type) ?? type;
        var info = IsPlain(plain) ? null : json.GetTypeInfo(plain);
        var own = handling ?? (info?.ElementType is null ? null : info.NumberHandling);
        if (own is null)
        {
            return Use(type);
        }

        if (IsNumber(plain))
        {
            return Use(type, $"with {own}");
        }

        if (info?.ElementType is { } element && IsNumber(Nullable.GetUnderlyingType(element) ?? element))
        {
            return UseWithElements(type, $"with {own}", UseNumbers(element, own));
        }

        return Use(type);
    }

    private TypeLayout ClassOf(Type type, JsonTypeInfo info)
    {
        StoredMember[] members =
        [
            .. from property in info.Properties
            let member = property.AttributeProvider as MemberInfo
            let isFilled = (
                property.ObjectCreationHandling
                ?? info.PreferredPropertyObjectCreationHandling
                ?? json.PreferredObjectCreationHandling
            ) is JsonObjectCreationHandling.Populate
                && !property.PropertyType.IsValueType
                && property.PropertyType != typeof(string)
            where
                member is not null
                && property is { Get: not null, IsExtensionData: false }
                && (property.Set is not null || property.AssociatedParameter is not null || isFilled)
            let ignore = member.GetCustomAttribute<JsonIgnoreAttribute>()
                ?? type.GetCustomAttribute<JsonIgnoreAttribute>()
            let condition = ignore?.Condition ?? json.DefaultIgnoreCondition
            select new StoredMember(member, property.Name)
            {
                Converter = property.CustomConverter,
                Variant = property.CustomConverter is null
                    ? UseNumbers(property.PropertyType, property.NumberHandling ?? info.NumberHandling)
                    : null,
                RejectsNull =
                    json.RespectNullableAnnotations
                    && condition is JsonIgnoreCondition.Never
                    && !(property.AssociatedParameter?.IsNullable ?? property.IsSetNullable),
                OmitsDefault =
                    condition is JsonIgnoreCondition.WhenWritingDefault
                    || (
                        condition is JsonIgnoreCondition.WhenWritingNull
                        && (
                            !property.PropertyType.IsValueType
                            || Nullable.GetUnderlyingType(property.PropertyType) is not null
                        )
                    ),
                Merges = isFilled,
                IsRequired = property.IsRequired,
            },
        ];
        var layout = ObjectOf(type, members);
        return layout with
        {
            HasNamedKeys = true,
            RejectsOtherKeys =
                (info.UnmappedMemberHandling ?? json.UnmappedMemberHandling) is JsonUnmappedMemberHandling.Disallow,
            IgnoresCase = json.PropertyNameCaseInsensitive,
            StoredName = info
                .PolymorphismOptions?.DerivedTypes.FirstOrDefault(one => one.DerivedType == type)
                .TypeDiscriminator?.ToString(),
            Subclasses = SubclassesOf(
                from one in info.PolymorphismOptions?.DerivedTypes ?? []
                where one.TypeDiscriminator is not null && one.DerivedType != type
                select ($"{one.TypeDiscriminator}", one.DerivedType)
            ),
            Discriminator = info.PolymorphismOptions?.TypeDiscriminatorPropertyName is { } name and not "$type"
                ? name
                : null,
            Faults = WhyUnreadable(type, info) ?? layout.Faults,
        };
    }

    private static string[]? WhyUnreadable(Type type, JsonTypeInfo info)
    {
        if (type.IsAbstract && info.PolymorphismOptions is null && StateComparison.IsOfApplication(type))
        {
            var name = StateShapes.NameOf(type);
            return [$"{name} can't be read, because it is abstract. Name its subclasses with [JsonDerivedType]."];
        }

        return !type.IsAbstract && StateShapes.MayBeStored(type) && !CanCreate(info) ? WithoutConstructor(type) : null;
    }

    private static bool CanCreate(JsonTypeInfo info) =>
        info.CreateObject is not null
        || (
            info.ConstructorAttributeProvider is ConstructorInfo constructor
            && constructor.GetParameters().Length
                <= info.Properties.Count(static one => one.AssociatedParameter is { IsMemberInitializer: false })
        );

    private sealed class Converting(JsonSerializerOptions options) : IGrainStorageSerializer
    {
        public BinaryData Serialize<T>(T? input) => BinaryData.FromObjectAsJson(input, options);

        public T? Deserialize<T>(BinaryData input) => input.ToObjectFromJson<T>(options);
    }
}
