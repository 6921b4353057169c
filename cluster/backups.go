package cluster

import (
	"context"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/backup/service"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/state/objectstore"
)

// Backup makes a consistent, incremental backup of the running cluster, and blocks until it is complete. Every node uploads the
// partitions that it leads. Config.Backup.Allowed does not restrict the embedding program. Errors: fault.InvalidConfig for the
// location, fault.StorageError, fault.LeaderNotAvailable if a partition stays offline, fault.UnsupportedVersion during an upgrade.
func (m *Member) Backup(ctx context.Context, o backup.Options) (backup.Summary, error) {
	return m.backups.Create(ctx, o)
}

// RestoreTopic creates a topic from a backup, with its offsets, settings and queues, and blocks until all its replicas have their
// logs. It serves nothing before that. After an error, call it again. Errors: fault.TopicAlreadyExists,
// fault.UnknownTopicOrPartition, and those of BackupStore.Verify.
func (m *Member) RestoreTopic(ctx context.Context, o backup.TopicOptions) (backup.Restored, error) {
	return m.backups.RestoreTopic(ctx, o)
}

func (m *Member) startBackups() {
	m.backups = service.Start(service.Ports{
		Config: m.config.Backup, Self: m.id.member, Logger: m.config.Logger, Opener: m.remote.Opener, Remote: m.remote.Objects,
		Logs:   m.storage.Reader,
		Broker: m.broker, Cluster: m.cluster, Directory: locator{m}, Nodes: m.fanout, Replicas: m.directory.LocalReplicas,
		Define: m.metadata.Define, KeepLosses: m.repairs.Keep,
		Deadline: func(ctx context.Context) time.Time { return own.Deadline(ctx, m.config.Now) },
		Memory:   m.memory.Backups,
		Tiering:  m.remote.Tiering.Report, CopiedAt: m.remote.Tiering.CopiedAt, ScrubNext: m.remote.Tiering.ScrubNext,
		CopiedMs:  m.repairs.CopiedMs,
		OwnLosses: m.repairs.Unrecorded,
		Now:       func() time.Time { return m.clocks.Median(m.config.Now()) },
		IsController: func() bool {
			_, here := m.system.Lookup(controller.KindName, directory.ControllerName)
			return here
		},
	})
}

func validateBackup(c backup.Config, opener objectstore.Opener, bad func(field, format string, args ...any)) {
	check := func(field, url string) {
		if store, err := opener.Open(url); err != nil {
			bad(field, "%v", err)
		} else {
			_ = store.Close() // it has no connection yet
		}
	}
	if c.URL != "" {
		check("Backup.URL", c.URL)
	}
	for _, url := range c.Allowed {
		check("Backup.Allowed", url)
	}
	if err := archive.CheckPatterns(c.Exclude); err != nil {
		bad("Backup.Exclude", "%v", err)
	}
	switch {
	case c.Interval < 0 || c.Rate < 0 || c.Retention.Keep < 0 || c.Retention.KeepFor < 0:
		bad("Backup", "its interval, rate and retention cannot be negative")
	case c.Interval > 0 && c.URL == "":
		bad("Backup.Interval", "a schedule needs Backup.URL")
	case c.Interval == 0 && c.Retention != backup.Retention{}:
		bad("Backup.Retention", "it applies after scheduled backups, and there is no Backup.Interval")
	}
}

func backupsInStore(c Config) bool { return sameStore(c.ObjectStore.URL, c.Backup.URL) }

// sameStore reports whether backups go to the bucket of tiered topics, or into their folder, so that both fail together.
func sameStore(tieringURL, backupURL string) bool {
	a, errA := url.Parse(tieringURL)
	b, errB := url.Parse(backupURL)
	if errA != nil || errB != nil || a.Host != b.Host || a.RawQuery != b.RawQuery {
		return false
	}
	return a.Host != "" || strings.HasPrefix(path.Clean(b.Path)+"/", path.Clean(a.Path)+"/")
}
