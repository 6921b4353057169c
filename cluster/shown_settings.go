package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/backup/service"
	"github.com/millstream-io/millstream/cluster/internal/listeners"
	"github.com/millstream-io/millstream/cluster/internal/redact"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/record"
)

// Program describes the program that runs a node. It is only shown, in the console and under /api/v1/nodes.
type Program struct {
	// Version is the program's version. Empty means that of the Millstream module in its build.
	Version string

	// Settings are listed with those of Config, to users with describe-configs on the cluster. Credentials and queries of URLs are
	// removed; leave all other secrets out.
	Settings map[string]string
}

// shownSettings lists a configuration under the keys of the server's configuration file, without secrets. Each field is named here,
// so that a new secret is not shown by default.
func shownSettings(c Config) map[string]string {
	shown := map[string]string{}
	for key, value := range c.Program.Settings {
		shown[key] = redact.URL(value)
	}
	for _, part := range []map[string]any{
		addressSettings(c), securitySettings(c.Security), workSettings(c), storageSettings(c), sqlSettings(c.SQL), connectSettings(c.Connect),
	} {
		for key, value := range part {
			if list, ok := value.([]string); ok {
				value = strings.Join(list, ",")
			}
			shown[key] = fmt.Sprint(value)
		}
	}
	return shown
}

func addressSettings(c Config) map[string]any {
	var listeners, advertised []string
	for _, l := range c.KafkaListeners {
		listeners, advertised = append(listeners, l.Name+"="+l.Address), append(advertised, l.Name+"="+cmp.Or(l.Advertised, l.Address))
	}
	return map[string]any{
		"insecure":                   c.Insecure,
		"kafka.listen":               c.Kafka,
		"kafka.advertise":            c.AdvertisedKafka,
		"kafka.listeners":            listeners,
		"kafka.advertised_listeners": advertised,
		"kafka.commit_by_topic_id":   c.KafkaCommitByTopicID,
		"grpc.listen":                c.GRPC,
		"grpc.advertise":             c.AdvertisedGRPC,
		"nats.listen":                c.NATS,
		"nats.advertise":             c.AdvertisedNATS,
		"nats.websocket_listen":      c.NATSWebSocket,
		"nats.websocket_origins":     c.NATSWebSocketOrigins,
		"postgres.listen":            c.Postgres,
		"http.listen":                c.HTTP,
		"http.advertise":             c.AdvertisedHTTP,
		"http.hosts":                 c.HTTPHosts,
		"join":                       c.Join,
		"link.listen":                c.Link,
		"link.advertise":             c.AdvertisedLink,
		"link.secret":                redact.Secret(c.ClusterSecret),
		"link.secret_file":           c.ClusterSecretFile,
		"rack":                       c.Rack,
	}
}

func securitySettings(s Security) map[string]any {
	all := map[string]any{
		"tls.cert":                   s.TLS.Cert,
		"tls.key":                    s.TLS.Key,
		"tls.client_ca":              s.TLS.ClientCA,
		"security.admin":             redact.Secret(s.AdminPassword),
		"security.super_users":       strings.Join(s.SuperUsers, ";"),
		"security.certificate_names": s.CertificateNames,
		"oauth.issuer":               redact.URL(s.OAuth.Issuer),
		"oauth.audience":             s.OAuth.Audience,
		"oauth.keys":                 redact.URL(s.OAuth.Keys),
		"oauth.claim":                s.OAuth.Claim,
		"oauth.allow_no_audience":    s.OAuth.AllowNoAudience,
		"oauth.ca":                   s.OAuth.CA,
	}
	own := map[string]TLS{"kafka": s.KafkaTLS, "grpc": s.GRPCTLS, "nats": s.NATSTLS, "http": s.HTTPTLS, "postgres": s.PostgresTLS}
	for listener, t := range own {
		if prefix := listener + ".tls."; t != (TLS{}) {
			all[prefix+"cert"], all[prefix+"key"], all[prefix+"client_ca"], all[prefix+"off"] = t.Cert, t.Key, t.ClientCA, t.Off
		}
	}
	return all
}

func workSettings(c Config) map[string]any {
	return map[string]any{
		"topics.auto_create":         c.AutoCreateTopics,
		"topics.default_partitions":  c.DefaultPartitions,
		"topics.default_replicas":    c.DefaultReplicas,
		"tasks.workers":              c.TaskWorkers,
		"tasks.commit_interval":      c.CommitInterval,
		"tasks.state_bytes":          c.StateBytes,
		"groups.rebalance_delay":     c.GroupRebalanceDelay,
		"groups.offsets_retention":   c.OffsetsRetention,
		"transactions.max_timeout":   c.MaxTransactionTimeout,
		"transactions.id_expiration": c.TransactionalIDExpiration,
	}
}

func storageSettings(c Config) map[string]any {
	var allowed []string
	for _, url := range c.Backup.Allowed {
		allowed = append(allowed, redact.URL(url))
	}
	return map[string]any{
		"data":                     c.DataDir,
		"storage.bucket_bytes":     c.BucketBytes,
		"storage.tail_cache_bytes": c.TailCacheBytes,
		"storage.accept_loss":      c.AcceptLoss,
		"storage.scrub_interval":   max(c.ScrubInterval, 0),
		"object_store.url":         redact.URL(c.ObjectStore.URL),
		"object_store.cache_bytes": c.ObjectStore.CacheBytes,
		"object_store.scrub_rate":  max(c.ObjectStore.ScrubRate, 0),
		"object_store.take_over":   c.ObjectStore.shownTakeOver(),
		"backup.url":               redact.URL(c.Backup.URL),
		"backup.allowed":           allowed,
		"backup.interval":          c.Backup.Interval,
		"backup.keep":              c.Backup.Retention.Keep,
		"backup.keep_for":          c.Backup.Retention.KeepFor,
		"backup.rate":              c.Backup.Rate,
		"backup.exclude":           c.Backup.Exclude,
		"backup.allow_partial":     c.Backup.AllowPartial,
		"backup.verify_rate":       max(cmp.Or(c.Backup.VerifyRate, service.DefaultVerifyRate), 0),

		"object_store.key_file":        c.ObjectStore.KeyFile,
		"object_store.allow_plaintext": c.ObjectStore.AllowPlaintext,
	}
}

func sqlSettings(c *statements.Config) map[string]any {
	if c == nil {
		return nil
	}
	return map[string]any{
		"sql.max_queries":       cmp.Or(c.Limits.Queries, statements.DefaultQueries),
		"sql.query_tasks":       cmp.Or(c.Limits.Tasks, statements.DefaultTasks),
		"sql.query_state_bytes": cmp.Or(c.Limits.StateBytes, statements.DefaultStateBytes),
		"sql.max_sessions":      cmp.Or(c.Limits.Sessions, transient.DefaultSessions),
		"sql.session_bytes":     cmp.Or(c.Limits.SessionBytes, transient.DefaultSessionBytes),
		"sql.session_time":      cmp.Or(c.Limits.SessionTime, transient.DefaultSessionTime),
		"sql.scan_rows":         cmp.Or(c.Limits.ScanRows, transient.DefaultScanRows),
	}
}

func connectSettings(c *worker.Config) map[string]any {
	if c == nil {
		return nil
	}
	return map[string]any{
		"connect.files":          c.Files,
		"connect.secrets":        c.Secrets,
		"connect.programs":       slices.Sorted(maps.Keys(c.Programs)), // a command may hold a password
		"connect.max_connectors": cmp.Or(c.Limits.Connectors, worker.DefaultConnectors),
		"connect.max_tasks":      cmp.Or(c.Limits.Tasks, worker.DefaultTasks),
	}
}

// describe tells the member's configuration as Kafka names it.
func (c Config) describe(id record.MemberID, dir string, kafka *listeners.Listener) []config.Entry {
	tell := func(c Config) config.Broker {
		return config.Broker{
			ID: uint64(id), Partitions: int32(c.DefaultPartitions), Replicas: int16(max(c.DefaultReplicas, 1)),
			AutoCreate: c.AutoCreateTopics,
			Offsets:    config.OffsetsPartitions, RebalanceDelay: c.GroupRebalanceDelay, OffsetsRetention: c.OffsetsRetention,
			MaxTransactionTimeout: c.MaxTransactionTimeout, TransactionalIDExpiration: c.TransactionalIDExpiration,
		}
	}
	running := tell(c)
	running.DataDir = dir
	if kafka != nil {
		running.Listener, running.Advertised, running.Protocol = kafka.Listens(), kafka.Advertised(), c.kafkaProtocol()
	}
	return config.DescribeBroker(running, tell(Defaults()))
}
