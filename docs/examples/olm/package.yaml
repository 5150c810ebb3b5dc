# The package and the channel of a file-based catalog. An upgrade appends an entry.
schema: olm.package
name: holdfast
defaultChannel: candidate-v0
---
schema: olm.channel
package: holdfast
name: candidate-v0
entries:
- {name: holdfast.v0.11.0}
