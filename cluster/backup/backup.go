package backup

import "time"

// Secrets says which secrets a backup holds if the nodes have no key file.
const Secrets = "a backup is not encrypted: it holds all records, users' password hashes, and the secrets written into " +
	"connector settings or SQL statements"

// Config is a node's settings for backups. Give all nodes the same. A location is s3://BUCKET/PREFIX, file:///PATH or a path, by
// which all nodes reach the same objects.
type Config struct {
	// URL is the location of scheduled backups, and of requests that name none.
	URL string
	// Allowed lists further locations. A client's request may name one of them, URL, or a folder below either.
	Allowed []string
	// Interval is the time between scheduled backups. Zero means no schedule.
	Interval time.Duration
	// Retention prunes this cluster's backups after each scheduled one. The zero value keeps all.
	Retention Retention
	// Rate limits what each node uploads, or downloads for a topic, in bytes per second. Zero means no limit.
	Rate int64
	// Exclude is added to Options.Exclude for every backup at URL.
	Exclude []string
	// AllowPartial is Options.AllowPartial for scheduled backups.
	AllowPartial bool
	// VerifyRate is how fast the controller reads scheduled backups to verify them, in bytes per second. Zero means 128 KiB, and a
	// negative rate turns that off.
	VerifyRate int64
}

// Retention keeps the backups that either field selects, and of each cluster always the newest, the newest complete one, and the
// newest copy of each partition. A backup that is known to be unreadable replaces none. The zero value keeps all.
type Retention struct {
	Keep    int           // the newest ones of each cluster
	KeepFor time.Duration // those that are younger
}

// Options configure one backup.
type Options struct {
	URL  string `json:"url,omitempty"`  // empty means Config.URL
	Rate int64  `json:"rate,omitempty"` // zero means Config.Rate
	Full bool   `json:"full,omitempty"` // also upload what the location has, which repairs damaged objects

	// Exclude leaves out the records of the topics with these names, or patterns such as "logs-*".
	Exclude []string `json:"exclude,omitempty"`
	// AllowPartial goes on past partitions that are unavailable or damaged. Summary.Partial then lists them.
	AllowPartial bool `json:"allow_partial,omitempty"`

	Progress func(Progress) `json:"-"` // may be nil; calls do not overlap
}

// Progress is how far an operation has come.
type Progress struct {
	Partitions int    `json:"partitions"`
	Done       int    `json:"done"`            // partitions
	Bytes      int64  `json:"bytes"`           // transferred
	Retry      string `json:"retry,omitempty"` // why an attempt has just failed; the next one reuses its uploads
}

// Summary describes a backup.
type Summary struct {
	ID         string    `json:"id"`
	Cluster    string    `json:"cluster"`
	Time       time.Time `json:"time"` // of its cut
	Topics     int       `json:"topics"`
	Partitions int       `json:"partitions"`
	Bytes      int64     `json:"bytes"`            // of all its segments, which other backups may share
	Uploaded   int64     `json:"uploaded"`         // the bytes that it has added
	Damage     string    `json:"damage,omitempty"` // why its manifest cannot be read; then only ID is set

	// Partial is nil for a complete backup.
	Partial *Partial `json:"partial,omitempty"`
	// Unrestorable names an object of the backup that is missing, archived or known to be damaged. Only BackupStore.List sets it.
	Unrestorable string `json:"unrestorable,omitempty"`
	// Keys has the ids of the encryption keys that it needs, with commas. It is empty for a backup that is not encrypted.
	Keys string `json:"keys,omitempty"`
	// NeedsKey says why the keys at hand cannot read it, which is no damage. If that goes for its manifest, only ID and one key are set.
	NeedsKey string `json:"needs_key,omitempty"`
}

// PruneOptions say which backups to delete. Objects that no backup needs are deleted with any options.
type PruneOptions struct {
	Retention
	Cluster string   // Retention applies only to this cluster's backups; empty means all
	Delete  []string // the ids of backups to delete in any case
	DryRun  bool

	// DeleteUnexplained also deletes the objects that Pruned.Unexplained would count. That destroys a backup that listings hide.
	DeleteUnexplained bool
}

// Pruned is what a prune has deleted, or would delete.
type Pruned struct {
	Backups []string `json:"backups"`
	Objects int      `json:"objects"`
	Bytes   int64    `json:"bytes"`
	// Deferred means that a backup is running, and may reuse any object. The next prune deletes the objects.
	Deferred bool `json:"deferred"`
	// Locked counts the backups and objects that the store has refused to delete. Such a backup keeps all its objects.
	Locked int `json:"locked,omitempty"`
	// Unexplained counts the objects that were kept although no listed backup needs them: an interrupted or an unlisted one may.
	Unexplained int `json:"unexplained,omitempty"`
	// BeforeLosses has the ids of the backups that were kept only because they may have records that the cluster has lost since.
	BeforeLosses []string `json:"before_losses,omitempty"`
}
