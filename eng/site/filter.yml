# Orleans generates public serializers and proxies, which are not part of the API.
apiRules:
  - exclude:
      uidRegex: ^OrleansCodeGen
