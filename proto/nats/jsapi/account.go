package jsapi

// AccountInfo is the response to INFO. Sizes are in bytes.
type AccountInfo struct {
	Streams        int            `json:"streams"`
	Consumers      int            `json:"consumers"`
	Store          uint64         `json:"storage"`
	Memory         uint64         `json:"memory"`
	ReservedStore  uint64         `json:"reserved_storage"`
	ReservedMemory uint64         `json:"reserved_memory"`
	Limits         AccountLimits  `json:"limits"`
	API            APIStats       `json:"api"`
	Domain         string         `json:"domain"`
	Tiers          map[string]any `json:"tiers"`
}

// AccountLimits holds an account's limits; -1 means no limit.
type AccountLimits struct {
	MaxStreams           int   `json:"max_streams"`
	MaxConsumers         int   `json:"max_consumers"`
	MaxAckPending        int   `json:"max_ack_pending"`
	MaxStore             int64 `json:"max_storage"`
	MaxMemory            int64 `json:"max_memory"`
	StoreMaxStreamBytes  int64 `json:"storage_max_stream_bytes"`
	MemoryMaxStreamBytes int64 `json:"memory_max_stream_bytes"`
	MaxBytesRequired     bool  `json:"max_bytes_required"`
}

// APIStats counts requests.
type APIStats struct {
	Level  int    `json:"level"`
	Total  uint64 `json:"total"`
	Errors uint64 `json:"errors"`
}
