package access

// The limits that a quota may have, by Kafka's names. Each counts on every member by itself.
const (
	ProduceBytes = "producer_byte_rate" // bytes a second that are written
	FetchBytes   = "consumer_byte_rate" // bytes a second that are read
	RequestTime  = "request_percentage" // time that requests take, in percent of one processor
)

// Party names users, or client ids, in a quota. The zero value says that the quota does not look at them.
type Party struct {
	Name    string
	Default bool // each one that has no quota of its own; Name is empty then
}

// Entity is whom a quota is for. At least one of its parts is not zero.
type Entity struct {
	User     Party
	ClientID Party
}

// Quota is the limits of an entity, by their names.
type Quota struct {
	Entity Entity
	Limits map[string]float64
}

// QuotaChange changes the limits of one entity, all or none.
type QuotaChange struct {
	Entity Entity
	Set    map[string]float64
	Remove []string
}
