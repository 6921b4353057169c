package cluster

import "github.com/millstream-io/millstream/cluster/internal/membership"

// RequestUpgradeHold asks the node of a data directory to hold its upgrade open from its next start on. The node may be running.
// Errors: fault.ResourceNotFound if no node has run there, fault.InvalidRequest if the directory is upgraded already.
//
// Unstable: it is for `millstream cluster upgrade hold --data`.
func RequestUpgradeHold(dataDir string) error { return membership.RequestHold(dataDir) }
