package backup

// Source says which backup to restore, and how.
type Source struct {
	// ID names the backup. Empty means the newest, if the location has the backups of only one cluster.
	ID string `json:"id,omitempty"`
	// Local turns tiered storage off, and restores remote segments to the nodes' disks.
	Local bool `json:"local,omitempty"`
	// NoExpiry sets retention.ms=-1 where restored records would expire soon: on streams and topics with queues, which go by the
	// records' timestamps, and on topics that keep less than a day.
	NoExpiry bool `json:"no_expiry,omitempty"`
	// Rate limits what each node downloads, in bytes per second.
	Rate int64 `json:"rate,omitempty"`
	// AllowPartial accepts a backup that has skipped partitions, and goes on past damaged, missing and archived objects.
	// Restored.Missing lists what that costs. The restore then reads everything once more, before it writes.
	AllowPartial bool `json:"allow_partial,omitempty"`
}

// RestoreOptions describe one node of a new cluster. All its nodes need the same options, apart from DataDir, Node and Rate.
type RestoreOptions struct {
	Source
	// DataDir must be empty, or hold an interrupted restore, which resumes if the backup and the options are the same.
	DataDir string
	// Nodes are the link addresses of all nodes, and Node is this one's place among them, from 1. Without Nodes, the cluster has
	// one node, which others can join.
	Nodes []string
	Node  int
	// ClusterID is empty for node 1, which makes one up. The other nodes need that one.
	ClusterID string
	// ObjectStoreURL is the new cluster's location for tiered storage.
	ObjectStoreURL string
	// Exclude withholds the topics with these names, or patterns such as "logs-*". See Restored.Withheld.
	Exclude []string

	Planned  func(Restored) // may be nil; called before any log is written, so that the other nodes can begin
	Progress func(Progress) // may be nil; calls do not overlap
}

// TopicOptions configure the restore of one topic into a running cluster.
type TopicOptions struct {
	Source
	URL   string `json:"url,omitempty"` // empty means Config.URL
	Topic string `json:"topic"`
	As    string `json:"as,omitempty"` // its new name; empty keeps the name
	// Groups also restores the committed offsets of the topic's consumer groups, which must have no members.
	Groups bool `json:"groups,omitempty"`

	Progress func(Progress) `json:"-"` // may be nil; calls do not overlap
}

// Restored describes a restore.
type Restored struct {
	Backup    Summary  `json:"backup"`
	ClusterID string   `json:"cluster_id"`
	Notes     []string `json:"notes,omitempty"` // what differs from the original, or needs the operator

	// Missing lists the records that are excluded or lost, by the topics' names in the backup.
	Missing []Missing `json:"missing,omitempty"`
	// Withheld names the topics that are excluded, or would give wrong results without the missing records. They serve nothing until
	// Member.RestoreTopic fills them.
	Withheld []string `json:"withheld,omitempty"`
}
