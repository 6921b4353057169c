package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/gateway/kafka"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/task"
)

// Config is everything that a member can be told. The zero value is useful: one member in a temporary
// directory that is removed at Close, with no door open. Zero fields take the value of Defaults.
type Config struct {
	// DataDir is where the member keeps its log and its identity. One process at a time may use it. Empty
	// means a temporary directory that is removed at Close.
	DataDir string

	// Logger takes what the member has to say. Nil is silent. The newest lines are also kept in memory: see Member.Logger.
	Logger *slog.Logger

	// Kafka is the address on which the Kafka protocol is served, "host:port". Empty keeps the door closed;
	// an address without a host means loopback; port 0 takes a free one (see Member.KafkaAddr).
	Kafka string

	// KafkaListener, when not nil, is served instead of listening on Kafka. The member closes it.
	KafkaListener net.Listener

	// AdvertisedKafka is the address that Kafka clients are told to use, "host:port". Empty means the one
	// listened on.
	AdvertisedKafka string

	// KafkaListeners are more listeners for Kafka's clients, for those that reach the members by another network. A client is told the
	// addresses of the listeners that have the name of the one that it has asked. They have the TLS and the logins of Kafka.
	KafkaListeners []NamedListener

	// KafkaCommitByTopicID announces OffsetCommit version 10, in which a late commit cannot reach a recreated topic. Programs that
	// build that request themselves must then set topic ids.
	KafkaCommitByTopicID bool

	// GRPC is the address on which the gRPC services of proto/api/v1 are served, "host:port", under the rules of
	// Kafka (see Member.GRPCAddr).
	GRPC string

	// GRPCListener, when not nil, is served instead of listening on GRPC. The member closes it.
	GRPCListener net.Listener

	// AdvertisedGRPC is the address that is shown for it, "host:port". Empty means the one listened on.
	AdvertisedGRPC string

	// NATS is the address on which the NATS protocol and JetStream are served, "host:port", under the rules of Kafka (see
	// Member.NATSAddr).
	NATS string

	// NATSListener, when not nil, is served instead of listening on NATS. The member closes it.
	NATSListener net.Listener

	// AdvertisedNATS is the address that NATS clients of all members are told for this one, "host:port". Empty means the one listened
	// on, with the host of AdvertisedLink where that is every address.
	AdvertisedNATS string

	// NATSOptional lets the member start without that door where it cannot listen on NATS, and log why.
	NATSOptional bool

	// NATSWebSocket is the address on which NATS clients are served over WebSocket, "host:port", under the rules of Kafka (see
	// Member.NATSWebSocketAddr). Empty means no such listener. It has the TLS of NATS, and shares its limits.
	NATSWebSocket string

	// NATSWebSocketListener, when not nil, is served instead of listening on NATSWebSocket. The node closes it.
	NATSWebSocketListener net.Listener

	// NATSWebSocketOrigins are the origins whose pages may connect to it, such as "https://app.example.com", or "*" for all. Empty means
	// no page. Clients that are no browsers send no origin, and need none.
	NATSWebSocketOrigins []string

	// Postgres is the address on which PostgreSQL's protocol is served, "host:port", under the rules of Kafka (see
	// Member.PostgresAddr). Empty means no such listener. It needs SQL.
	Postgres string

	// PostgresListener, when not nil, is served instead of listening on Postgres. The node closes it.
	PostgresListener net.Listener

	// HTTP is the address on which metrics, health and profiles are served, "host:port", under the rules of
	// Kafka (see Member.HTTPAddr). It is open from the start on, before the member is ready.
	HTTP string

	// HTTPListener, when not nil, is served instead of listening on HTTP. The member closes it.
	HTTPListener net.Listener

	// AdvertisedHTTP is the address in the URLs of the REST proxy's consumers, "host:port": one that leads to this member and to no
	// other. Empty means the one that each request was sent to.
	AdvertisedHTTP string

	// HTTPHosts are the names under which the HTTP door answers, beside addresses and localhost, so that a page in a browser cannot
	// reach it under a name of its own. None means any name, but for a door on loopback without TLS, which takes no other.
	HTTPHosts []string

	// Schemas are the languages of the schema registry, such as languages.All() of state/schema/languages. It is served by the HTTP
	// door and by Member.Schemas. Empty means no registry, so that a program without schemas links none of their parsers.
	Schemas map[schema.Type]schema.Language

	// Filter compiles the filter of a search in a topic over HTTP, as Filter of topology/connect/transform/expression does. Nil means
	// searches by key and text only, so that a program without filters does not link their language.
	Filter func(source string) (match func(*connect.Record) (bool, error), err error)

	// Decode lets the console show Avro and Protobuf as plain JSON, with decimals and times: set it to Decoder of
	// cluster/worker/schemaconvert. Nil means the JSON encodings that these languages define.
	Decode func(s schema.Schema, find func(schema.Reference) (schema.Schema, error)) (func([]byte) (data.Value, error), error)

	// SQL has the member take statements, by the HTTP door and by Member.SQL, and run the persistent queries of its cluster. Nil means
	// no SQL. Members of a cluster should have the same.
	SQL *statements.Config

	// Connect has the member manage connectors, by the HTTP door and by Member.Connect, and run the tasks of those whose plugins it
	// names. Nil means no connectors.
	Connect *worker.Config

	// ObjectStore is where tiered topics keep their history, and how the URLs of backups are opened.
	ObjectStore ObjectStore

	// Backup says where clients may have backups written, and schedules them.
	Backup backup.Config

	// Link is the address on which other members reach this one, "host:port", under the rules of Kafka. Empty keeps the
	// member alone, unless Join is set: then it is DefaultLink. Beyond loopback ClusterSecret is needed.
	Link string

	// LinkListener, when not nil, is served instead of listening on Link. The member closes it.
	LinkListener net.Listener

	// AdvertisedLink is the address that other members are told to use, "host:port". Empty means the one listened on.
	AdvertisedLink string

	// Join makes a new data directory part of a cluster: it has the link addresses of some of its members, or of all that
	// are to found it together. A member never founds a cluster alone then: it waits until all of them answer, or one has a
	// cluster to join. A directory that belongs to a cluster does not look at it.
	Join []string

	// ClusterSecret is what all members of the cluster know, and nobody else: at least 16 bytes, random ones. Every member
	// has it, or none.
	ClusterSecret string

	// ClusterSecretFile names a file with one secret on each line, in the place of ClusterSecret. The member proves itself with the
	// first and takes who proves any. It looks at the file every 10 seconds, so the secret can be changed while the cluster runs: add
	// the new one as the second line on all members, then swap the lines on all, then remove the old one.
	ClusterSecretFile string

	// Rack names what fails together with this member, a rack or a zone. Replicas and standbys are spread over them. Empty
	// means that it shares nothing with others.
	Rack string

	// Security says what the doors ask of clients. A door beyond loopback needs TLS and logins.
	Security Security

	// Insecure allows doors beyond loopback without them. Without logins whoever reaches such a door may read and write
	// everything.
	Insecure bool

	// AutoCreateTopics lets a client's first use of a topic make it, also where the client comes through a door.
	AutoCreateTopics bool

	// OnlyKnownTopics has the program that embeds the member make its topics itself. Without it those that are missing
	// are made when a client in the process writes to them, when a topology names them, or for dead letters.
	OnlyKnownTopics bool

	// DefaultPartitions is the partition count of a topic whose creator names none.
	DefaultPartitions int

	// DefaultReplicas is how many replicas a topic gets whose creator names no number: 1, or 3 and more. Zero means 3 with
	// three members or more, else 1.
	DefaultReplicas int

	// TaskWorkers is how many steps of stream tasks, which is where user code runs, may run at the same time. Disk
	// reads and other blocking jobs have twice as many workers of their own.
	TaskWorkers int

	// MemoryBytes is the memory that the node plans with, in bytes. Requests, queries, tasks and caches each get a share of it. The
	// defaults of StateBytes, TailCacheBytes, RequestBytes and a query's memory shrink where they do not fit; a value that is set stays,
	// also one that Defaults has set. Zero means the machine's memory, or Go's memory limit if that is lower. The node does not set
	// that limit: a program in a container should, with GOMEMLIMIT.
	MemoryBytes int64

	// HeapBytes is how far the whole process's heap may grow, such as three quarters of its container. While it is nearly full, the node
	// refuses new topics, groups and other lasting objects, and starts garbage collections. Zero: the node does not watch the heap.
	HeapBytes int64

	// StateBytes is the memory for the stores of all stream tasks together, in bytes: what was written last, and
	// caches of what is read. What tasks have changed and not committed yet comes on top of it.
	StateBytes int64

	// StateCleanupDelay is how long the rows of a task stay on the disk once it lives on another member. A task that comes
	// back within that time reads only what it has missed. It is a second at least.
	StateCleanupDelay time.Duration

	// BucketBytes is the size at which a log bucket is closed and the next one begun, in bytes. On a small volume it is
	// less: at most a sixteenth of what may be written there.
	BucketBytes int64

	// AcceptLoss makes the best of a log that has lost writes which had been durable: what is missing is
	// given up, the rest is served and written to. Without it the partitions concerned are served and take no
	// writes, and a member whose metadata is concerned does not start.
	AcceptLoss bool

	// ScrubInterval is how often the whole log is read and verified in the background. Negative means never.
	ScrubInterval time.Duration

	// CommitInterval is how often a stream task commits the offsets that it has finished.
	CommitInterval time.Duration

	// GroupRebalanceDelay is how long the first member of an empty consumer group waits for others before
	// partitions are shared out. Zero does not wait, and jobs of cluster/host never do.
	GroupRebalanceDelay time.Duration

	// OffsetsRetention is how long the committed offsets of a group are kept that has no members, counted from
	// the commit, or from when the last member left where that is later.
	OffsetsRetention time.Duration

	// MaxTransactionTimeout is the longest timeout that a transactional producer may ask for. So long a client that has
	// vanished can hold up those who read committed records.
	MaxTransactionTimeout time.Duration

	// TransactionalIDExpiration is how long a transactional id is kept that nobody uses. A producer that comes back later
	// has to begin anew.
	TransactionalIDExpiration time.Duration

	// RequestBytes bounds what requests and answers in flight may hold in memory, over all connections, in
	// bytes. Further requests wait in their sockets. Zero means a quarter of MemoryBytes.
	RequestBytes int64

	// TailCacheBytes is the memory for recent batches that readers find without the disk, over all
	// partitions, in bytes. With zero and MemoryBytes or HeapBytes, they get up to a quarter of the memory while that is unused.
	TailCacheBytes int64

	// Program is the version and further settings of the program that runs the node, for the console.
	Program Program

	// Now is the clock; nil means time.Now.
	Now func() time.Time

	// What tests of this package look through.
	doorObserver    kafka.Observer
	replicaObserver *partition.Observer
	maxGroups       int // 0: as many as usual
	maxStoredIDs    int // likewise
	taskPorts       func(task.Ports) task.Ports
	network         network
	probeInterval   time.Duration // 0: as usual
}

// DefaultLink is where a member that joins others listens for them, unless it is told otherwise.
const DefaultLink = "127.0.0.1:7080"

// Bounds of the options.
const (
	maxPartitions  = 10_000
	maxRackBytes   = 255
	maxReplicas    = 99
	minBucketBytes = 1 << 20
	maxBucketBytes = 16 << 30

	leastTailShare = memory.LeastTailShare
)

// Defaults returns the configuration that zero fields are filled from.
func Defaults() Config {
	return Config{
		DefaultPartitions: 1,
		TaskWorkers:       runtime.GOMAXPROCS(0),
		BucketBytes:       1 << 30,
		CommitInterval:    100 * time.Millisecond,
		OffsetsRetention:  7 * 24 * time.Hour,
		RequestBytes:      memory.DefaultInFlight(memory.Available()),
		TailCacheBytes:    memory.DefaultTailCacheBytes,
		StateBytes:        memory.DefaultStateBytes,
		StateCleanupDelay: 10 * time.Minute,
		ScrubInterval:     7 * 24 * time.Hour,
		Now:               time.Now,
		Logger:            slog.New(slog.DiscardHandler),
		ObjectStore:       ObjectStore{}.withDefaults(),

		MaxTransactionTimeout:     15 * time.Minute,
		TransactionalIDExpiration: 7 * 24 * time.Hour,
	}
}

// withDefaults fills the zero fields.
func (c Config) withDefaults() Config {
	d := Defaults()
	c.ObjectStore = c.ObjectStore.withDefaults()
	if c.Logger == nil {
		c.Logger = d.Logger
	}
	if c.DefaultPartitions == 0 {
		c.DefaultPartitions = d.DefaultPartitions
	}
	if c.TaskWorkers == 0 {
		c.TaskWorkers = d.TaskWorkers
	}
	if c.StateCleanupDelay == 0 {
		c.StateCleanupDelay = d.StateCleanupDelay
	}
	if c.ScrubInterval == 0 {
		c.ScrubInterval = d.ScrubInterval
	}
	if c.BucketBytes == 0 {
		c.BucketBytes = d.BucketBytes
	}
	if c.CommitInterval == 0 {
		c.CommitInterval = d.CommitInterval
	}
	if c.OffsetsRetention == 0 {
		c.OffsetsRetention = d.OffsetsRetention
	}
	if c.MaxTransactionTimeout == 0 {
		c.MaxTransactionTimeout = d.MaxTransactionTimeout
	}
	if c.TransactionalIDExpiration == 0 {
		c.TransactionalIDExpiration = d.TransactionalIDExpiration
	}
	if c.Now == nil {
		c.Now = d.Now
	}
	return c.withShares(c.memoryPlan())
}

// linked reports whether other members can reach this one.
func (c Config) linked() bool {
	return c.Link != "" || c.LinkListener != nil || len(c.Join) > 0 || c.network.open != nil
}

// makesTopics reports whether what runs inside the process may make topics by naming them.
func (c Config) makesTopics() bool { return !c.OnlyKnownTopics }

// Validate reports every fault of the configuration at once, each with the name of its field.
func (c Config) Validate() error {
	c = c.withDefaults()
	var faults []error
	bad := func(field, format string, args ...any) {
		faults = append(faults, fmt.Errorf("cluster.Config.%s: %s", field, fmt.Sprintf(format, args...)))
	}
	c.validateDoors(bad)
	if c.AdvertisedKafka != "" {
		if _, _, err := net.SplitHostPort(c.AdvertisedKafka); err != nil {
			bad("AdvertisedKafka", "%q is not host:port", c.AdvertisedKafka)
		}
		if c.Kafka == "" && c.KafkaListener == nil {
			bad("AdvertisedKafka", "an address is advertised, but Kafka is empty: there is no Kafka listener")
		}
	}
	c.validateHTTPNames(bad)
	c.validateAdvertised(bad)
	c.validateLink(bad)
	if c.AutoCreateTopics && c.OnlyKnownTopics {
		bad("OnlyKnownTopics", "AutoCreateTopics asks for the opposite: set one of them")
	}
	if c.DefaultPartitions < 1 || c.DefaultPartitions > maxPartitions {
		bad("DefaultPartitions", "%d is not in 1..%d", c.DefaultPartitions, maxPartitions)
	}
	if c.DefaultReplicas < 0 || c.DefaultReplicas == 2 || c.DefaultReplicas > maxReplicas {
		bad("DefaultReplicas", "%d is neither 0, 1, nor 3..%d; with two replicas a partition would stand still when either is away",
			c.DefaultReplicas, maxReplicas)
	}
	if c.TaskWorkers < 1 {
		bad("TaskWorkers", "%d is not positive", c.TaskWorkers)
	}
	if c.BucketBytes < minBucketBytes || c.BucketBytes > maxBucketBytes {
		bad("BucketBytes", "%d is not in %d..%d", c.BucketBytes, minBucketBytes, int64(maxBucketBytes))
	}
	c.validateMemory(bad)
	c.validateTimes(bad)
	c.ObjectStore.validate(bad)
	validateBackup(c.Backup, c.ObjectStore.Opener(), bad)
	if c.SQL != nil {
		if err := c.SQL.Validate(); err != nil {
			bad("SQL", "%v", err)
		}
	}
	if c.Connect != nil {
		if err := c.Connect.Validate(); err != nil {
			bad("Connect", "%v", err)
		}
	}
	return errors.Join(faults...)
}

// validateTimes reports what is wrong with delays, intervals and how long things are kept.
func (c Config) validateTimes(bad func(field, format string, args ...any)) {
	if c.GroupRebalanceDelay < 0 || c.GroupRebalanceDelay > time.Minute {
		bad("GroupRebalanceDelay", "%s is not in 0..1m", c.GroupRebalanceDelay)
	}
	if c.OffsetsRetention < time.Minute {
		bad("OffsetsRetention", "%s is less than a minute", c.OffsetsRetention)
	}
	if c.StateCleanupDelay < time.Second {
		bad("StateCleanupDelay", "%s is less than a second", c.StateCleanupDelay)
	}
	if c.ScrubInterval > 0 && c.ScrubInterval < time.Second {
		bad("ScrubInterval", "%s is less than a second", c.ScrubInterval)
	}
	if c.CommitInterval < 0 {
		bad("CommitInterval", "%s is negative", c.CommitInterval)
	}
	if c.MaxTransactionTimeout < time.Second || c.MaxTransactionTimeout > 24*time.Hour {
		bad("MaxTransactionTimeout", "%s is not in 1s..24h", c.MaxTransactionTimeout)
	}
	if c.TransactionalIDExpiration < time.Minute {
		bad("TransactionalIDExpiration", "%s is less than a minute", c.TransactionalIDExpiration)
	}
}

// validateLink reports what is wrong with the way to other members.
func (c Config) validateLink(bad func(field, format string, args ...any)) {
	if len(c.Rack) > maxRackBytes || !utf8.ValidString(c.Rack) || strings.ContainsFunc(c.Rack, unicode.IsControl) {
		bad("Rack", "%.40q is not one line of UTF-8 of at most %d bytes", c.Rack, maxRackBytes)
	}
	if c.Link != "" {
		if _, err := listener.Resolve(c.Link, true); err != nil {
			bad("Link", "%v", err)
		} else if _, err := listener.Resolve(c.Link, c.hasClusterSecret()); err != nil {
			bad("Link", "%q is not a loopback address: nodes on different machines need the same ClusterSecret (link.secret), "+
				"with which they set up TLS", c.Link)
		}
	}
	if c.AdvertisedLink != "" {
		if _, _, err := net.SplitHostPort(c.AdvertisedLink); err != nil {
			bad("AdvertisedLink", "%q is not host:port", c.AdvertisedLink)
		}
	}
	if c.ClusterSecret != "" && c.ClusterSecretFile != "" {
		bad("ClusterSecretFile", "ClusterSecret (link.secret) is set too: write it into the file, and leave the setting out")
	}
	if c.ClusterSecret != "" && len(c.ClusterSecret) < link.MinSecretBytes {
		bad("ClusterSecret", "it has %d bytes, at least %d are needed; take random ones", len(c.ClusterSecret), link.MinSecretBytes)
	}
}

func (c Config) validateHTTPNames(bad func(field, format string, args ...any)) {
	if _, _, err := net.SplitHostPort(c.AdvertisedHTTP); c.AdvertisedHTTP != "" && err != nil {
		bad("AdvertisedHTTP", "%q is not host:port", c.AdvertisedHTTP)
	}
	for _, name := range c.HTTPHosts {
		if name == "" || strings.ContainsAny(name, ":/* ") {
			bad("HTTPHosts", "%q is not the whole name of a host: leave out the scheme and the port", name)
		}
	}
}

// groupSettings is what groups obey by this configuration.
func (c Config) groupSettings() group.Settings {
	s := group.DefaultSettings()
	s.InitialDelay, s.Retention = c.GroupRebalanceDelay, c.OffsetsRetention
	return s
}
