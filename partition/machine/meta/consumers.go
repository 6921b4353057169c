package meta

import "github.com/millstream-io/millstream/partition/placement"

// KnowConsumerFeatures rejects overlapping filters, priority groups and advisories while a node has a build without them. That build
// would not load such a queue, would ignore priorities, and would pass advisories to subscribers without their ACLs. Error:
// fault.UnsupportedVersion.
func KnowConsumerFeatures(t *placement.Table) error {
	return know(t, versionOfProtection, "this setting of a consumer works when every node has a build that knows it")
}
