package cli

import "strings"

// settingOfField maps a field of cluster.Config to the setting that fills it. A field that several settings fill is not here.
var settingOfField = map[string]string{
	"Kafka": "kafka.listen", "AdvertisedKafka": "kafka.advertise", "KafkaListeners": "kafka.listeners",
	"GRPC": "grpc.listen", "AdvertisedGRPC": "grpc.advertise",
	"NATS": natsKey, "AdvertisedNATS": "nats.advertise", "NATSWebSocket": webSocketKey, "NATSWebSocketOrigins": originsKey,
	"HTTP": "http.listen", "AdvertisedHTTP": "http.advertise", "HTTPHosts": "http.hosts",
	"Postgres": postgresKey,
	"Link":     "link.listen", "AdvertisedLink": "link.advertise", "Join": "join", "Rack": "rack",
	"ClusterSecret": secretKey, "ClusterSecretFile": "link.secret_file",

	"Security.SuperUsers": "security.super_users", "Security.CertificateNames": "security.certificate_names",

	"DefaultPartitions": "topics.default_partitions", "DefaultReplicas": "topics.default_replicas",
	"TaskWorkers": "tasks.workers", "CommitInterval": "tasks.commit_interval", "StateBytes": "tasks.state_bytes",
	"GroupRebalanceDelay": "groups.rebalance_delay", "OffsetsRetention": "groups.offsets_retention",
	"MaxTransactionTimeout": "transactions.max_timeout", "TransactionalIDExpiration": "transactions.id_expiration",
	"BucketBytes": "storage.bucket_bytes", "TailCacheBytes": "storage.tail_cache_bytes", "ScrubInterval": "storage.scrub_interval",

	"ObjectStore.URL": objectStoreKey, "ObjectStore.CacheBytes": "object_store.cache_bytes", "ObjectStore.TakeOver": takeOverKey,
	"ObjectStore.KeyFile": "object_store.key_file",
	"Backup.URL":          backupURLKey, "Backup.Interval": "backup.interval", "Backup.Exclude": "backup.exclude",
	"Backup.Allowed": "backup.allowed",
}

// inSettings rewrites the fields that the text of a fault names, and those that settingOfField lacks.
var inSettings = strings.NewReplacer(
	"cluster.Config.Backup.Retention: it applies", "backup.keep and backup.keep_for: they apply", "cluster.Config.Backup:", "backup:",
	"Backup.URL", backupURLKey, "Backup.Interval", "backup.interval", "ClusterSecret (link.secret)", secretKey,
	"Kafka is empty", "kafka.listen is empty",
)

// settingFaults returns the lines of an error of cluster.Config.Validate. Where a line begins with a field, it names the setting and
// its origin instead.
func settingFaults(err error, all []origin) []string {
	lines := strings.Split(err.Error(), "\n")
	for i, line := range lines {
		field, what, _ := strings.Cut(strings.TrimPrefix(line, "cluster.Config."), ": ")
		if section, ok := sectionOfField(field); ok {
			lines[i] = section + ": " + what
		}
		for _, o := range all {
			if o.key == settingOfField[field] {
				lines[i] = o.key + " (" + o.from + "): " + what
			}
		}
		lines[i] = inSettings.Replace(lines[i])
	}
	return lines
}

// sectionOfField returns the prefix of the settings that fill a field of cluster.Security together: tls for Security.TLS, kafka.tls
// for Security.KafkaTLS, oauth for Security.OAuth.
func sectionOfField(field string) (string, bool) {
	name, isSecurity := strings.CutPrefix(field, "Security.")
	listener, isTLS := strings.CutSuffix(name, "TLS")
	switch {
	case field == "Security", isSecurity && (name == "TLS" || name == "OAuth"):
		return strings.ToLower(name), true
	case isSecurity && isTLS:
		return strings.ToLower(listener) + ".tls", true
	}
	return "", false
}
