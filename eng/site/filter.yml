# Orleans generates public serializers and proxies, which are not part of the API.
apiRules:
  - exclude:
      uidRegex: ^OrleansCodeGen
  # The editor hides expert options, and the reference has them.
  - include:
      uidRegex: ^Orleans\.Configuration\.Raft\w*Options\.
      type: Property
