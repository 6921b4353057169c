package access

// The limits that a quota may have, under Kafka's names. Each node enforces a limit separately.
const (
	ProduceBytes = "producer_byte_rate" // bytes written per second
	FetchBytes   = "consumer_byte_rate" // bytes read per second
	RequestTime  = "request_percentage" // time that requests take, in percent of one CPU
)

// Party is the user part or the client ID part of a quota entity. The zero value means that the entity lacks that part.
type Party struct {
	Name    string
	Default bool // applies to each one without its own quota; Name is empty then
}

// Entity is the user, the client ID, or both, that a quota applies to. At least one of its parts is not zero.
type Entity struct {
	User     Party
	ClientID Party
}

// Quota is the limits of an entity, by their names.
type Quota struct {
	Entity Entity
	Limits map[string]float64
}

// QuotaChange changes the limits of one entity atomically.
type QuotaChange struct {
	Entity Entity
	Set    map[string]float64
	Remove []string
}
