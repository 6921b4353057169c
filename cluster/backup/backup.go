package backup

import "time"

// Secrets says which secrets a backup holds.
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
}

// Retention keeps the backups that either field selects, and always the newest of each cluster. The zero value keeps all.
type Retention struct {
	Keep    int           // the newest ones of each cluster
	KeepFor time.Duration // those that are younger
}

// Options configure one backup.
type Options struct {
	URL  string `json:"url,omitempty"`  // empty means Config.URL
	Rate int64  `json:"rate,omitempty"` // zero means Config.Rate
	Full bool   `json:"full,omitempty"` // also upload what the location has, which repairs damaged objects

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
}

// PruneOptions say which backups to delete. Objects that no backup needs are always deleted.
type PruneOptions struct {
	Retention
	Cluster string   // Retention applies only to this cluster's backups; empty means all
	Delete  []string // the ids of backups to delete in any case
	DryRun  bool
}

// Pruned is what a prune has deleted, or would delete.
type Pruned struct {
	Backups []string `json:"backups"`
	Objects int      `json:"objects"`
	Bytes   int64    `json:"bytes"`
	// Deferred means that a backup is running, and may reuse any object. The next prune deletes the objects.
	Deferred bool `json:"deferred"`
}
