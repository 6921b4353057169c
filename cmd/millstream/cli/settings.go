package cli

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/knadh/koanf/v2"
	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/cmd/millstream/awsconfig"
	"github.com/millstream-io/millstream/proto/spelling"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/topology/connect/transform/expression"
)

// setting is one key of a server's configuration. A key `kafka.listen` is `--kafka-listen` on the command
// line, MILLSTREAM_KAFKA_LISTEN in the environment and `kafka: {listen: …}` in the file.
type setting struct {
	key   string
	value string // the default
	help  string
	take  func(*serverConfig, string) error
}

// serverConfig is what the settings say, in types.
type serverConfig struct {
	member    cluster.Config
	logLevel  slog.Level
	logFormat string
	listen    string // the host of all doors
	guessed   bool   // nobody has said what Kafka's clients are told
	secure    bool
	secureDir string
	secured   *secured // nil without secure
	sqlFile   string
	connect   connectConfig

	backup         backup.Config // like objectStoreURL
	objectStoreURL string        // enters member together with its driver, which needs the environment
	s3             awsconfig.Settings
}

// defaultBrokers is where Kafka's clients are served.
const defaultBrokers = "127.0.0.1:9092"

// defaultGRPC is where the gRPC services are served.
const defaultGRPC = "127.0.0.1:7070"

// defaultNATS is where NATS clients are served, unless somebody else has that port.
const defaultNATS = "127.0.0.1:4222"

// natsKey is the setting of the one door that may stay closed by itself: command lines that know nothing of it go on working
// beside another member, or a NATS server.
const natsKey = "nats.listen"

// The settings of the WebSocket listener for NATS clients.
const (
	webSocketKey = "nats.websocket_listen"
	originsKey   = "nats.websocket_origins"
)

// The setting of the PostgreSQL listener, and its address in dev. The port is not 5432, where the captured database often is.
const (
	postgresKey     = "postgres.listen"
	defaultPostgres = "127.0.0.1:15432"
)

// defaultHTTP is where the schema registry, metrics, health and profiles are served.
const defaultHTTP = "127.0.0.1:8080"

// secretKey is the setting that nobody but the members may know.
const secretKey = "link.secret"

// settings is every key, in the order in which it is printed.
var settings = withDoorTLS(slices.Concat(placeSettings, securitySettings, workSettings, objectStoreSettings, s3Settings,
	backupSettings, sqlSettings, connectSettings))

// splitList returns the entries of a setting that has commas or spaces between them.
func splitList(v string) []string {
	return strings.FieldsFunc(v, func(r rune) bool { return r == ',' || r == ' ' })
}

// placeSettings say where a member is.
var placeSettings = []setting{
	{"data", "", "data directory; required", func(c *serverConfig, v string) error {
		c.member.DataDir = v
		return nil
	}},
	{"insecure", "false", "allow listeners beyond loopback without TLS and authentication",
		func(c *serverConfig, v string) error { return takeBool(&c.member.Insecure, v) }},
	textSetting(listenKey, "host for listeners without their own address, each on its usual port; 0.0.0.0 is all interfaces",
		func(c *serverConfig) *string { return &c.listen }),
	{"kafka.listen", defaultBrokers, "address of the Kafka listener; empty closes it",
		func(c *serverConfig, v string) error {
			c.member.Kafka = v
			return nil
		}},
	{"kafka.advertise", "", "address advertised to Kafka clients; empty is the listen address, or the host name " +
		"if listen or a secured listener is on 0.0.0.0",
		func(c *serverConfig, v string) error {
			c.member.AdvertisedKafka = v
			return nil
		}},
	{"kafka.listeners", "", "more Kafka listeners, for clients in other networks: NAME=HOST:PORT with commas", takeListeners},
	{"kafka.advertised_listeners", "", "advertised addresses of kafka.listeners, in the same form; empty is their listen addresses",
		takeAdvertisedListeners},
	{"kafka.commit_by_topic_id", "false", "announce OffsetCommit version 10, which has topic ids instead of names",
		func(c *serverConfig, v string) error { return takeBool(&c.member.KafkaCommitByTopicID, v) }},
	{"grpc.listen", defaultGRPC, "address of the gRPC listener; empty closes it",
		func(c *serverConfig, v string) error {
			c.member.GRPC = v
			return nil
		}},
	textSetting("grpc.advertise", "gRPC address that cluster ls shows; empty is the listen address",
		func(c *serverConfig) *string { return &c.member.AdvertisedGRPC }),
	{natsKey, defaultNATS, "address of the NATS listener; empty closes it. If the default is in use, the node warns and starts without it",
		func(c *serverConfig, v string) error {
			c.member.NATS = v
			return nil
		}},
	textSetting("nats.advertise", "address advertised to NATS clients; empty is the listen address",
		func(c *serverConfig) *string { return &c.member.AdvertisedNATS }),
	textSetting(webSocketKey, "address of the WebSocket listener for NATS clients, such as 127.0.0.1:9222; empty closes it",
		func(c *serverConfig) *string { return &c.member.NATSWebSocket }),
	{originsKey, "", "origins of the web pages that may connect to the WebSocket listener, with commas; empty allows no page",
		func(c *serverConfig, v string) error {
			c.member.NATSWebSocketOrigins = splitList(v)
			return nil
		}},
	textSetting(postgresKey, "address of the PostgreSQL listener, such as "+defaultPostgres+"; empty closes it",
		func(c *serverConfig) *string { return &c.member.Postgres }),
	{"http.listen", defaultHTTP, "address of the HTTP listener: console, HTTP APIs, SQL, metrics, health and profiles; empty closes it",
		func(c *serverConfig, v string) error {
			c.member.HTTP = v
			return nil
		}},
	{"http.advertise", "", "address advertised to consumers of the REST proxy; empty is the address of their request",
		func(c *serverConfig, v string) error {
			c.member.AdvertisedHTTP = v
			return nil
		}},
	{"http.hosts", "", "host names accepted besides IP addresses and localhost, with commas, against DNS rebinding; " +
		"empty accepts any name, but none on loopback without TLS",
		func(c *serverConfig, v string) error {
			c.member.HTTPHosts = splitList(v)
			return nil
		}},
	{"join", "", "link addresses of the nodes to join, or to form a new cluster with, with commas",
		func(c *serverConfig, v string) error {
			c.member.Join = splitList(v)
			return nil
		}},
	{"link.listen", "", "listener for other nodes; empty means standalone, or " + cluster.DefaultLink + " with join",
		func(c *serverConfig, v string) error {
			c.member.Link = v
			return nil
		}},
	{"link.advertise", "", "address advertised to other nodes; empty is the listen address",
		func(c *serverConfig, v string) error {
			c.member.AdvertisedLink = v
			return nil
		}},
	{secretKey, "", "cluster secret of at least 16 random characters; required beyond loopback",
		func(c *serverConfig, v string) error {
			c.member.ClusterSecret = v
			return nil
		}},
	textSetting("link.secret_file", "file with the cluster secret, which allows rotation without restarts",
		func(c *serverConfig) *string { return &c.member.ClusterSecretFile }),
	{"rack", "", "rack or zone of this node; replicas and standbys are spread across racks, and consumers can fetch from their own",
		func(c *serverConfig, v string) error {
			c.member.Rack = v
			return nil
		}},
}

// workSettings say how it works.
var workSettings = []setting{
	{"topics.auto_create", "false", "create a topic when it is first used",
		func(c *serverConfig, v string) error { return takeBool(&c.member.AutoCreateTopics, v) }},
	{"topics.default_partitions", "1", "default partition count of new topics",
		func(c *serverConfig, v string) error { return takeInt(&c.member.DefaultPartitions, v) }},
	{"topics.default_replicas", "0", "default replication factor; 0 is 3 with three or more nodes, otherwise 1",
		func(c *serverConfig, v string) error { return takeInt(&c.member.DefaultReplicas, v) }},
	{"tasks.workers", "0", "steps of stream tasks that run at the same time, not counting those that have run for over 2 s; 0 is one per CPU",
		func(c *serverConfig, v string) error { return takeInt(&c.member.TaskWorkers, v) }},
	{"tasks.commit_interval", "100ms", "how often a stream task commits",
		func(c *serverConfig, v string) error { return takeDuration(&c.member.CommitInterval, v) }},
	{"tasks.state_bytes", "134217728", "memory for the stores of all stream tasks, in bytes",
		func(c *serverConfig, v string) error { return takeInt64(&c.member.StateBytes, v) }},
	{"groups.rebalance_delay", "3s", "how long the first member of an empty consumer group waits for others",
		func(c *serverConfig, v string) error { return takeDuration(&c.member.GroupRebalanceDelay, v) }},
	{"groups.offsets_retention", "168h", "how long the offsets of a group without members are kept",
		func(c *serverConfig, v string) error { return takeDuration(&c.member.OffsetsRetention, v) }},
	{"transactions.max_timeout", "15m", "longest timeout that a transactional producer may ask for",
		func(c *serverConfig, v string) error { return takeDuration(&c.member.MaxTransactionTimeout, v) }},
	{"transactions.id_expiration", "168h", "how long an unused transactional id is kept",
		func(c *serverConfig, v string) error { return takeDuration(&c.member.TransactionalIDExpiration, v) }},
	{"storage.bucket_bytes", "1073741824", "size of a log bucket, in bytes; less on small volumes",
		func(c *serverConfig, v string) error { return takeInt64(&c.member.BucketBytes, v) }},
	{"storage.tail_cache_bytes", "33554432", "memory for recent batches, over all partitions, in bytes",
		func(c *serverConfig, v string) error { return takeInt64(&c.member.TailCacheBytes, v) }},
	{"storage.accept_loss", "false", "start on a log that has lost durable writes, and give them up",
		func(c *serverConfig, v string) error { return takeBool(&c.member.AcceptLoss, v) }},
	{"storage.scrub_interval", "168h", "how often the whole log is verified in the background, at 16 MiB/s and first within an hour " +
		"of the start; 0 is never", takeScrubInterval},
	{"log.level", "info", "debug, info, warn or error", func(c *serverConfig, v string) error {
		if err := c.logLevel.UnmarshalText([]byte(v)); err != nil {
			return fmt.Errorf("%q is none of debug, info, warn, error", v)
		}
		return nil
	}},
	{"log.format", "json", "json or text", func(c *serverConfig, v string) error {
		if c.logFormat = v; v != "json" && v != "text" {
			return fmt.Errorf("%q is neither json nor text", v)
		}
		return nil
	}},
}

func takeBool(to *bool, v string) (err error) {
	if *to, err = strconv.ParseBool(v); err != nil {
		return fmt.Errorf("%q is neither true nor false", v)
	}
	return nil
}

func takeInt(to *int, v string) (err error) {
	if *to, err = strconv.Atoi(v); err != nil {
		return fmt.Errorf("%q is no whole number", v)
	}
	return nil
}

func takeInt64(to *int64, v string) (err error) {
	if *to, err = strconv.ParseInt(v, 10, 64); err != nil {
		return fmt.Errorf("%q is no whole number", v)
	}
	return nil
}

func takeDuration(to *time.Duration, v string) (err error) {
	if *to, err = time.ParseDuration(v); err != nil {
		return fmt.Errorf("%q is no duration such as 100ms", v)
	}
	return nil
}

func (k setting) flag() string { return strings.NewReplacer(".", "-", "_", "-").Replace(k.key) }

func (k setting) env() string {
	return "MILLSTREAM_" + strings.ToUpper(strings.ReplaceAll(k.key, ".", "_"))
}

// settingFlags are the options of the command server.
func settingFlags() []urfave.Flag {
	flags := []urfave.Flag{
		&urfave.StringFlag{Name: "config", Usage: "YAML `FILE`; MILLSTREAM_CONFIG names one too"},
	}
	for _, k := range settings {
		flags = append(flags, k.option())
	}
	return flags
}

func (k setting) option() urfave.Flag {
	switch {
	case k.value == "true" || k.value == "false":
		return &urfave.BoolFlag{Name: k.flag(), Usage: k.help, Hidden: k.rare()}
	case k.key == programsKey:
		return &urfave.StringSliceFlag{Name: k.flag(), Aliases: []string{"connect-program"}, Usage: k.help}
	case k.key == sqlFileKey:
		return &urfave.StringFlag{Name: k.flag(), Aliases: []string{"f"}, Usage: k.help}
	}
	return &urfave.StringFlag{Name: k.flag(), Value: k.value, Usage: k.help, Hidden: k.rare()}
}

// optionValue is what the option says. One that is repeated makes a line each time.
func (k setting) optionValue(c *urfave.Context) string {
	if k.key == programsKey {
		return strings.Join(c.StringSlice(k.flag()), "\n")
	}
	return fmt.Sprint(c.Value(k.flag()))
}

// defaultLayer names where a value comes from that nobody has given.
const defaultLayer = "default"

// layer is one source of settings: defaults, file, environment or options. Its keys are nested maps.
type layer struct {
	name   string
	values map[string]any
}

// ReadBytes is not how a layer is read.
func (l layer) ReadBytes() ([]byte, error) { return nil, fmt.Errorf("%s are not bytes", l.name) }

// Read returns the nested keys.
func (l layer) Read() (map[string]any, error) { return l.values, nil }

func (l layer) set(key string, v any) {
	m := l.values
	parts := strings.Split(key, ".")
	for _, p := range parts[:len(parts)-1] {
		next, ok := m[p].(map[string]any)
		if !ok {
			next = make(map[string]any)
			m[p] = next
		}
		m = next
	}
	m[parts[len(parts)-1]] = v
}

// origin is a value and where it came from.
type origin struct {
	setting
	given string
	from  string
}

// loadSettings merges options over environment over file over defaults, and refuses keys that nobody knows.
func (s *shell) loadSettings(c *urfave.Context) ([]origin, error) {
	defaults := layer{defaultLayer, map[string]any{}}
	options := layer{"option", map[string]any{}}
	for _, k := range settings {
		defaults.set(k.key, k.value)
		if c.IsSet(k.flag()) {
			options.set(k.key, k.optionValue(c))
		}
	}
	file, err := s.fileLayer(c.String("config"))
	if err != nil {
		return nil, err
	}
	env, err := s.envLayer()
	if err != nil {
		return nil, err
	}
	merged := koanf.New(".")
	from := make(map[string]string)
	for _, l := range []layer{defaults, file, env, options} {
		one := koanf.New(".")
		if err := one.Load(l, nil); err != nil {
			return nil, fmt.Errorf("read %s: %w", l.name, err)
		}
		for _, key := range one.Keys() {
			from[key] = l.name
		}
		if err := merged.Merge(one); err != nil {
			return nil, fmt.Errorf("merge %s: %w", l.name, err)
		}
	}
	var out []origin
	for _, k := range settings {
		o := origin{setting: k, given: fmt.Sprint(merged.Get(k.key)), from: from[k.key]}
		switch o.from {
		case "environment":
			o.from += " " + k.env()
		case "option":
			o.from += " --" + k.flag()
		}
		out = append(out, o)
	}
	return out, spreadListen(out)
}

// fileLayer reads the YAML file, if there is one.
func (s *shell) fileLayer(name string) (layer, error) {
	l := layer{"file", map[string]any{}}
	if name == "" {
		name = s.env("MILLSTREAM_CONFIG")
	}
	if name == "" {
		return l, nil
	}
	l.name = "file " + name
	text, err := readText(name)
	if err != nil {
		return l, fail(exitNotFound, "the configuration file cannot be read").because("%v", err)
	}
	var read map[string]any
	if err := yaml.Unmarshal(text, &read); err != nil {
		return l, usage("%s is no YAML", name).because("%s", yamlFault(text, err))
	}
	return l, l.take(name, "", read, map[string]bool{})
}

// take sets the keys of a file, which may have them nested, with dots, or both. Layers are merged by their nesting, so a key with
// dots would stand beside its default.
func (l layer) take(file, above string, read map[string]any, seen map[string]bool) error {
	for _, name := range slices.Sorted(maps.Keys(read)) {
		key := above + name
		if key == programsKey {
			read[name] = programLines(read[name])
		}
		if below, ok := read[name].(map[string]any); ok && len(below) > 0 {
			if err := l.take(file, key+".", below, seen); err != nil {
				return err
			}
			continue
		}
		if err := checkKey(file, key, read[name]); err != nil {
			return err
		}
		if seen[key] {
			return usage("key %q stands twice in %s", key, file).hint("once, nested or with dots")
		}
		seen[key] = true
		l.set(key, read[name])
	}
	return nil
}

// checkKey refuses unknown keys, and known ones that hold a list or a map.
func checkKey(where, key string, value any) error {
	var known []string
	for _, k := range settings {
		known = append(known, k.key)
	}
	if _, isText := value.(string); key == adminKey && !isText && value != nil { // 007 would be the password 7
		return usage("key %q in %s is no text", key, where).hint("put the password in quotes")
	}
	if !slices.Contains(known, key) {
		for _, secret := range []string{adminKey, secretKey, s3SecretKey} { // what follows may be the secret, taken for a key
			if rest, ok := strings.CutPrefix(key, secret); ok && rest != "" && strings.ContainsAny(rest[:1], ".:= ") {
				return usage("key %q in %s has no plain value", secret, where).hint("a colon, a space, and the value in quotes")
			}
		}
		f := usage("unknown key %q in %s", key, where).because("the keys are: %s", strings.Join(known, ", ")).
			hint("millstream server print-config shows a whole file")
		if n := spelling.Close(key, known); n != "" {
			f.hint("%s", n)
		}
		return f
	}
	switch value.(type) {
	case []any, map[string]any, nil:
		return usage("key %q in %s has no plain value", key, where).hint("%s: value", key)
	}
	return nil
}

// envLayer reads MILLSTREAM_… variables. Those of the client commands, and those that Kubernetes makes for a
// service of this name, are left alone.
func (s *shell) envLayer() (layer, error) {
	l := layer{"environment", map[string]any{}}
	var known []string
	keys := make(map[string]string)
	for _, k := range settings {
		known = append(known, k.env())
		keys[k.env()] = k.key
	}
	for _, pair := range s.Environ {
		name, value, _ := strings.Cut(pair, "=")
		switch {
		case !strings.HasPrefix(name, "MILLSTREAM_"), name == "MILLSTREAM_CONFIG", name == kafkaDoor.variable, name == grpcDoor.variable,
			name == contextVariable, slices.Contains(loginVariables, name),
			strings.HasPrefix(name, "MILLSTREAM_SERVICE_"), strings.HasPrefix(name, "MILLSTREAM_PORT"):
			continue
		case keys[name] == "":
			f := usage("unknown variable %s in the environment", name).
				because("the variables are: %s", strings.Join(known, ", ")).hint("unset %s", name)
			if n := spelling.Close(name, known); n != "" {
				f.hint("%s", n)
			}
			return l, f
		}
		l.set(keys[name], value)
	}
	return l, nil
}

// shareKeys name a share of the node's memory. Unless they are set, the node chooses by its limit.
var shareKeys = []string{"tasks.state_bytes", "storage.tail_cache_bytes", "sql.session_bytes"}

func (o origin) followsMemory() bool {
	return slices.Contains(shareKeys, o.key) && o.from == defaultLayer
}

// typed turns settings into the configuration of a member, and reports every fault at once.
func typed(all []origin) (*serverConfig, error) {
	c := &serverConfig{member: cluster.Defaults()}
	c.member.RequestBytes, c.member.StateBytes, c.member.TailCacheBytes = 0, 0, 0 // see shareKeys
	c.member.Schemas, c.member.SQL, c.member.Filter, c.member.Decode = languages.All(), allSQL(), expression.Filter, schemaconvert.Decoder
	var faults []string
	for _, o := range all {
		if o.key == "tasks.workers" && o.given == "0" {
			continue // the member's own default
		}
		if o.followsMemory() {
			continue
		}
		if o.key == natsKey {
			c.member.NATSOptional = strings.HasPrefix(o.from, defaultLayer)
		}
		err := o.checkSecret()
		if err == nil {
			err = o.take(c, o.given)
		}
		if err != nil {
			faults = append(faults, fmt.Sprintf("%s (%s): %v", o.key, o.from, err))
		}
	}
	if c.member.DataDir == "" {
		faults = append(faults, "data is empty: a server keeps its log in a directory that you name")
	}
	if c.secureDir != "" && !c.secure {
		faults = append(faults, "secure_dir is given, and secure is off")
	}
	c.advertise()
	if c.secure {
		var err error
		if c.secured, err = planSecure(&c.member, c.secureDir); err != nil {
			return nil, err
		}
	}
	if err := c.member.Validate(); err != nil {
		faults = append(faults, settingFaults(err, all)...)
	}
	if len(faults) > 0 {
		return nil, usage("the configuration does not hold").because("%s", strings.Join(faults, "; ")).
			hint("millstream server print-config --origins shows where each value comes from")
	}
	return c, nil
}
