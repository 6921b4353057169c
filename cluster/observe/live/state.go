package live

// State is the cluster at one moment. Rates are records a second, with three digits. Its JSON keys are stable.
type State struct {
	AtMs       int64                `json:"at_ms"`
	Cluster    string               `json:"cluster"`
	Member     int64                `json:"member"` // the reporting node
	Health     Health               `json:"health"`
	Members    map[string]Member    `json:"members"`
	Topics     map[string]Topic     `json:"topics"`
	Groups     map[string]Group     `json:"groups"`
	Apps       map[string]App       `json:"apps"`
	Connectors map[string]Connector `json:"connectors"`
	Clients    map[string]Client    `json:"clients"`
}

// Health is the health of all nodes. OK means that there are no Reasons.
type Health struct {
	OK       bool     `json:"ok"`
	Reasons  []string `json:"reasons"`
	Warnings []string `json:"warnings"` // other findings of `millstream cluster health`
	Notes    []string `json:"notes"`
	Damaged  int64    `json:"damaged"`  // ranges, classes and partitions
	Troubled int64    `json:"troubled"` // partitions that are offline, under-replicated or moving
}

// Member is the state of one node.
type Member struct {
	Address     string `json:"address"`
	Controller  bool   `json:"controller"`
	Up          bool   `json:"up"`
	GoneSinceMs int64  `json:"gone_since_ms,omitempty"`
	Error       string `json:"error,omitempty"` // why it reports nothing although it is up
	Leads       int64  `json:"leads"`
	Replicas    int64  `json:"replicas"`
	FreeBytes   int64  `json:"free_bytes"` // -1: not known

	// Of its process; -1 if not known.
	CPU         float64 `json:"cpu"` // cores
	MemoryBytes int64   `json:"memory_bytes"`
}

// Topic is one topic. Records and Rate count offsets, so they include transaction markers and compacted records.
type Topic struct {
	Partitions int64   `json:"partitions"`
	Replicas   int64   `json:"replicas"`
	Internal   bool    `json:"internal"`
	Records    int64   `json:"records"`
	Rate       float64 `json:"rate"`
	Offline    int64   `json:"offline"` // partitions without a leader

	Mirror string `json:"mirror,omitempty"` // the mirror that alone writes it

	Bytes       int64 `json:"bytes"` // on the disks of its leaders; -1 if not known
	RemoteBytes int64 `json:"remote_bytes,omitempty"`
	Retention
}

// Retention says which records a topic keeps. -1 is no limit.
type Retention struct {
	RetentionMs    int64 `json:"retention_ms"`
	RetentionBytes int64 `json:"retention_bytes"` // of each partition
	Compacted      bool  `json:"compacted,omitempty"`
}

// Group is a consumer group, or the committed offsets of an application or a sink.
type Group struct {
	Delay
	Kind    string             `json:"kind"` // classic, consumer or share
	State   string             `json:"state"`
	Members int64              `json:"members"`
	Lag     int64              `json:"lag"`
	Rate    float64            `json:"rate"`
	Owner   string             `json:"owner,omitempty"` // "app:NAME" or "connector:NAME"
	Topics  map[string]Reading `json:"topics"`
}

// Reading is the read rate and the lag in one topic.
type Reading struct {
	Delay
	Lag  int64   `json:"lag"`
	Rate float64 `json:"rate"`
}

// App is one application. Its Rate is that of its inputs without repartition topics.
type App struct {
	Delay
	State       string              `json:"state"`
	Tasks       int64               `json:"tasks"`
	Running     int64               `json:"running"`
	Failed      int64               `json:"failed"`
	Lag         int64               `json:"lag"`
	Rate        float64             `json:"rate"`
	CPU         float64             `json:"cpu"` // cores
	MemoryBytes int64               `json:"memory_bytes"`
	DiskBytes   int64               `json:"disk_bytes"`
	Inputs      map[string]Edge     `json:"inputs"`
	Outputs     map[string]Edge     `json:"outputs"`
	Operators   map[string]Operator `json:"operators"`

	Job       bool  `json:"job,omitempty"` // it runs in processes of its own, and its State may also be failed or unknown
	Instances int64 `json:"instances,omitempty"`

	BlockedActors int64 `json:"blocked_actors,omitempty"` // its State is failed then, unless it is paused

	// The records that it has lately dropped, and the reason for the last one.
	Degraded       int64  `json:"degraded,omitempty"`
	DegradedReason string `json:"degraded_reason,omitempty"`
}

// Edge is a topic of an application or a connector.
type Edge struct {
	Delay
	Rate     float64 `json:"rate"`
	Lag      *int64  `json:"lag,omitempty"`      // nil for an output topic
	Internal bool    `json:"internal,omitempty"` // a repartition topic
}

// Operator is one node of a topology: its rates, and how many records have come in since its tasks began.
type Operator struct {
	In      float64 `json:"in"`
	Out     float64 `json:"out"`
	Records int64   `json:"records"`
}

// Connector is one connector.
type Connector struct {
	Delay
	Type   string          `json:"type"`
	Class  string          `json:"class"`
	State  string          `json:"state"`
	Tasks  int64           `json:"tasks"`
	Failed int64           `json:"failed"`
	Error  string          `json:"error,omitempty"`
	Rate   float64         `json:"rate"`
	Lag    *int64          `json:"lag,omitempty"` // of a sink
	Topics map[string]Edge `json:"topics"`

	// The records that it has lately dropped, and the reason for the last one.
	Degraded       int64  `json:"degraded,omitempty"`
	DegradedReason string `json:"degraded_reason,omitempty"`
	Warnings       int64  `json:"warnings,omitempty"` // problems that do not stop it
}

// Client is all clients of one id, by topic.
type Client struct {
	Writes map[string]Transfer `json:"writes"`
	Reads  map[string]Transfer `json:"reads"`
}

// Transfer is records and bytes a second. Bytes are those of batches as they travel, compressed or not.
type Transfer struct {
	Rate      float64 `json:"rate"`
	BytesRate float64 `json:"bytes_rate"`
}
