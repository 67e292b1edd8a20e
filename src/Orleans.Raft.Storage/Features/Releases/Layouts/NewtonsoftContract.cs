using System.Reflection;
using Newtonsoft.Json;
using Newtonsoft.Json.Converters;
using Newtonsoft.Json.Linq;
using Newtonsoft.Json.Serialization;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Releases;

/// <summary>The rules of Orleans' <see cref="JsonGrainStorageSerializer"/>, from the contracts of Json.NET.</summary>
internal sealed class NewtonsoftContract(IGrainStorageSerializer serializer, JsonSerializer json, StateShapes shapes)
    : JsonContract(serializer, shapes)
{
    private static readonly JsonSerializer Usual = new();

    /// <inheritdoc/>
    protected override string HowToStore => "Give it a public setter, or [JsonProperty].";

    public static Contract? Of(JsonGrainStorageSerializer serializer, StateShapes shapes) =>
        FindIn<JsonSerializerSettings>(FindIn<OrleansJsonSerializer>(serializer)) is { } settings
            ? new NewtonsoftContract(serializer, JsonSerializer.Create(settings), shapes)
            : null;

    /// <inheritdoc/>
    protected override string Use(Type type, object converter) =>
        (Nullable.GetUnderlyingType(type) ?? type).IsEnum
            ? Use(type, "by converter", one =>
                EnumOf(one, value => $"{JToken.Parse(JsonConvert.SerializeObject(value, (JsonConverter)converter))}")
            )
            : base.Use(type, converter);

    /// <inheritdoc/>
    protected override IGrainStorageSerializer SerializerWith(object converter) =>
        new Converting((JsonConverter)converter, json);

    /// <inheritdoc/>
    protected override Type Resolve(string name)
    {
        var end = name.LastIndexOf(", ", StringComparison.Ordinal);
        return end >= 0
            ? json.SerializationBinder.BindToType(name[(end + 2)..], name[..end])
            : json.SerializationBinder.BindToType(null, name);
    }

    /// <inheritdoc/>
    protected override string? VariantOf(Type type)
    {
        var converter =
            IsPlain(type) && !type.IsEnum ? json.Converters.FirstOrDefault(one => one.CanConvert(type)) : null;
        if (converter is not (null or IsoDateTimeConverter))
        {
            var isOfJsonNet = converter.GetType().Assembly == typeof(JsonConverter).Assembly;
            return isOfJsonNet ? $"by {converter.GetType().Name}" : null;
        }

        if (type != typeof(DateTime) && type != typeof(DateTimeOffset))
        {
            return null;
        }

        var format = converter is IsoDateTimeConverter iso ? iso.DateTimeFormat : json.DateFormatString;
        if (format is not null && format != Usual.DateFormatString)
        {
            return $"as {format}";
        }

        return json.DateTimeZoneHandling == Usual.DateTimeZoneHandling ? null : $"in {json.DateTimeZoneHandling}";
    }

    /// <inheritdoc/>
    protected override TypeLayout Describe(Type type)
    {
        if (
            IsPlain(type) && !json.Converters.Any(one => StateShapes.MayBeStored(one.GetType()) && one.CanConvert(type))
        )
        {
            return PlainOf(type);
        }

        var contract = json.ContractResolver.ResolveContract(type);
        var layout = contract switch
        {
            _ when contract.Converter is not null || json.Converters.Any(one => one.CanConvert(type)) => ConvertedOf(
                type
            ),
            JsonArrayContract list => ListOf(type, list.CollectionItemType ?? typeof(object)),
            JsonDictionaryContract map => MapOf(
                type,
                map.DictionaryKeyType ?? typeof(object),
                map.DictionaryValueType ?? typeof(object)
            ),
            JsonObjectContract when type == typeof(object) || type.IsAbstract => new(TypeLayout.Any),
            JsonObjectContract owner => ClassOf(type, owner),
            _ => ConvertedOf(type),
        };
        if (layout.Form is TypeLayout.Converted)
        {
            return layout;
        }

        var isNamed = json.TypeNameHandling.HasFlag(
            contract is JsonArrayContract ? TypeNameHandling.Arrays : TypeNameHandling.Objects
        );
        var hasSubclasses = contract is JsonObjectContract && json.TypeNameHandling is not TypeNameHandling.None;
        return layout with
        {
            StoredName = isNamed ? StoredNameOf(type) : null,
            Subclasses = hasSubclasses
                ? SubclassesOf(
                    Shapes
                        .SubclassesOf(type)
                        .Concat(Shapes.GenericSubclassesOf(type))
                        .Concat(Shapes.EnumsIn(type))
                        .Select(one => (TypeLayout.WithoutArguments(StoredNameOf(one)), one))
                )
                : null,
            Faults =
                isNamed
                && !type.IsAbstract
                && StateComparison.IsOfApplication(type)
                && type != typeof(object)
                && !IsAllowed(type)
                    ?
                    [
                        .. layout.Faults,
                        $"{StateShapes.NameOf(type)} can't be read, because Orleans does not allow that type. "
                            + "Give it [GenerateSerializer], or call TypeManifestOptions.AddAllowedAssembly.",
                    ]
                    : layout.Faults,
        };
    }

    /// <inheritdoc/>
    /// <remarks>Json.NET writes the names of assemblies without their versions and keys.</remarks>
    protected override string StoredNameOf(Type type)
    {
        json.SerializationBinder.BindToName(type, out var assembly, out var name);
        return string.Join(", ", $"{name}, {assembly}".Split(", ").Select(Stripped).Where(static one => one is not ""))
            .Replace(", ]", "]", StringComparison.Ordinal);

        static string Stripped(string part)
        {
            if (!part.Contains('=', StringComparison.Ordinal))
            {
                return part;
            }

            var end = part.IndexOf(']', StringComparison.Ordinal);
            return end >= 0 ? part[end..] : "";
        }
    }

    private bool IsAllowed(Type type)
    {
        try
        {
            return Resolve(StoredNameOf(type)) is not null;
        }
        catch (JsonSerializationException)
        {
            return false;
        }
    }

    private string? UseItems(Type type, JsonConverter? converter)
    {
        var contract = json.ContractResolver.ResolveContract(type);
        var element = (contract as JsonArrayContract)?.CollectionItemType
            ?? (contract as JsonDictionaryContract)?.DictionaryValueType;
        return element is not null && (converter ?? ((JsonContainerContract)contract).ItemConverter) is { } own
            ? UseWithElements(type, $"with {own.GetType().Name}", Use(element, own))
            : null;
    }

    private TypeLayout ClassOf(Type type, JsonObjectContract contract)
    {
        var members = new List<StoredMember>();
        foreach (var property in contract.Properties.Where(static one => one is { Ignored: false, Readable: true }))
        {
            var member = property.DeclaringType!.GetMember(
                property.UnderlyingName!,
                MemberTypes.Field | MemberTypes.Property,
                StateComparison.Own
            )[0];
            var declared = property.PropertyType!;
            var isParameter = contract.CreatorParameters.GetClosestMatchProperty(property.PropertyName!) is not null;
            var isFilled =
                (property.ObjectCreationHandling ?? json.ObjectCreationHandling) is not ObjectCreationHandling.Replace
                && !isParameter
                && json.ContractResolver.ResolveContract(declared) is JsonContainerContract
                && declared is { IsValueType: false, IsArray: false }
                && declared.Namespace != "System.Collections.Immutable"
                && !declared.Name.Contains("ReadOnly", StringComparison.Ordinal);
            var hasField =
                member is FieldInfo
                || member.DeclaringType!.GetField($"<{member.Name}>k__BackingField", StateComparison.Own) is not null
                || MethodCode.Of(((PropertyInfo)member).GetMethod!).Count(static one => one.Operand is MemberInfo) == 1;
            if (!property.Writable && !isParameter && !(isFilled && hasField))
            {
                continue;
            }

            var defaults = property.DefaultValueHandling ?? json.DefaultValueHandling;
            var canBeNull = !declared.IsValueType || Nullable.GetUnderlyingType(declared) is not null;
            members.Add(
                new(member, property.PropertyName!)
                {
                    Converter = property.Converter,
                    Variant = UseItems(declared, property.ItemConverter),
                    RejectsNull = (property.IsRequiredSpecified ? property.Required : contract.ItemRequired) switch
                    {
                        Required.Always => true,
                        Required.DisallowNull => json.NullValueHandling is NullValueHandling.Include,
                        _ => false,
                    },
                    OmitsDefault =
                        defaults.HasFlag(DefaultValueHandling.Ignore)
                        || (
                            canBeNull
                            && (property.NullValueHandling ?? contract.ItemNullValueHandling ?? json.NullValueHandling)
                                is NullValueHandling.Ignore
                        ),
                    Merges = isFilled,
                    IsRequired =
                        (property.IsRequiredSpecified ? property.Required : contract.ItemRequired)
                            is not (null or Required.Default),
                }
            );
        }

        var layout = ObjectOf(type, members);
        return layout with
        {
            HasNamedKeys = true,
            IgnoresCase = true,
            RejectsOtherKeys =
                (contract.MissingMemberHandling ?? json.MissingMemberHandling) is MissingMemberHandling.Error,
            Faults =
                contract is { DefaultCreator: null, OverrideCreator: null, CreatorParameters.Count: 0 }
                && StateShapes.MayBeStored(type)
                    ? WithoutConstructor(type)
                    : layout.Faults,
        };
    }

    private sealed class Converting(JsonConverter converter, JsonSerializer json) : IGrainStorageSerializer
    {
        public BinaryData Serialize<T>(T? input)
        {
            using var text = new StringWriter();
            using var writer = new JsonTextWriter(text);
            converter.WriteJson(writer, input, json);
            return new($"{text}");
        }

        public T? Deserialize<T>(BinaryData input)
        {
            using var reader = new JsonTextReader(new StringReader($"{input}"));
            reader.Read();
            return (T?)converter.ReadJson(reader, typeof(T), existingValue: null, json);
        }
    }
}
