AllCops:
  TargetRubyVersion: 3.1
  NewCops: enable
  SuggestExtensions: false

Layout/LineLength:
  Max: 160

Metrics/MethodLength:
  Max: 20

Metrics/ClassLength:
  Max: 150

Metrics/ParameterLists:
  CountKeywordArgs: false

Metrics/AbcSize:
  Max: 22

# Ruby 3.3.0 rejects an anonymous block argument inside another block.
Naming/BlockForwarding:
  Enabled: false
