package live

import (
	"encoding/json"
	"slices"
	"strconv"
)

// Diff returns the JSON merge patch (RFC 7386) that turns the state was into the state is. An unchanged value costs a comparison
// and no output.
func Diff(was, is *State) []byte {
	var o object
	o.number("at_ms", was.AtMs, is.AtMs)
	o.text("cluster", was.Cluster, is.Cluster)
	o.number("member", was.Member, is.Member)
	o.within("health", was.Health.diff(is.Health))
	o.within("members", diffEach(was.Members, is.Members, Member.diff))
	o.within("topics", diffEach(was.Topics, is.Topics, Topic.diff))
	o.within("groups", diffEach(was.Groups, is.Groups, Group.diff))
	o.within("apps", diffEach(was.Apps, is.Apps, App.diff))
	o.within("connectors", diffEach(was.Connectors, is.Connectors, Connector.diff))
	o.within("clients", diffEach(was.Clients, is.Clients, Client.diff))
	return o.closed()
}

// JSON is the whole state, on one line.
func (s *State) JSON() []byte { return marshal(s) }

func (a Health) diff(b Health) (o object) {
	o.flag("ok", a.OK, b.OK)
	o.list("reasons", a.Reasons, b.Reasons)
	o.list("warnings", a.Warnings, b.Warnings)
	o.list("notes", a.Notes, b.Notes)
	o.number("damaged", a.Damaged, b.Damaged)
	o.number("troubled", a.Troubled, b.Troubled)
	return o
}

func (a Member) diff(b Member) (o object) {
	o.text("address", a.Address, b.Address)
	o.flag("controller", a.Controller, b.Controller)
	o.flag("up", a.Up, b.Up)
	optional(&o, "gone_since_ms", a.GoneSinceMs, b.GoneSinceMs)
	optional(&o, "error", a.Error, b.Error)
	o.number("leads", a.Leads, b.Leads)
	o.number("replicas", a.Replicas, b.Replicas)
	o.number("free_bytes", a.FreeBytes, b.FreeBytes)
	o.rate("cpu", a.CPU, b.CPU)
	o.number("memory_bytes", a.MemoryBytes, b.MemoryBytes)
	return o
}

func (a Topic) diff(b Topic) (o object) {
	o.number("partitions", a.Partitions, b.Partitions)
	o.number("replicas", a.Replicas, b.Replicas)
	o.flag("internal", a.Internal, b.Internal)
	o.number("records", a.Records, b.Records)
	o.rate("rate", a.Rate, b.Rate)
	o.number("offline", a.Offline, b.Offline)
	optional(&o, "mirror", a.Mirror, b.Mirror)
	o.number("bytes", a.Bytes, b.Bytes)
	optional(&o, "remote_bytes", a.RemoteBytes, b.RemoteBytes)
	o.number("retention_ms", a.RetentionMs, b.RetentionMs)
	o.number("retention_bytes", a.RetentionBytes, b.RetentionBytes)
	optional(&o, "compacted", a.Compacted, b.Compacted)
	return o
}

func (a Group) diff(b Group) (o object) {
	o.delay(a.Delay, b.Delay)
	o.text("kind", a.Kind, b.Kind)
	o.text("state", a.State, b.State)
	o.number("members", a.Members, b.Members)
	o.number("lag", a.Lag, b.Lag)
	o.rate("rate", a.Rate, b.Rate)
	optional(&o, "owner", a.Owner, b.Owner)
	o.within("topics", diffEach(a.Topics, b.Topics, Reading.diff))
	return o
}

func (a Reading) diff(b Reading) (o object) {
	o.delay(a.Delay, b.Delay)
	o.number("lag", a.Lag, b.Lag)
	o.rate("rate", a.Rate, b.Rate)
	return o
}

func (a App) diff(b App) (o object) {
	o.delay(a.Delay, b.Delay)
	o.text("state", a.State, b.State)
	o.number("tasks", a.Tasks, b.Tasks)
	o.number("running", a.Running, b.Running)
	o.number("failed", a.Failed, b.Failed)
	o.number("lag", a.Lag, b.Lag)
	o.rate("rate", a.Rate, b.Rate)
	o.rate("cpu", a.CPU, b.CPU)
	o.number("memory_bytes", a.MemoryBytes, b.MemoryBytes)
	o.number("disk_bytes", a.DiskBytes, b.DiskBytes)
	o.within("inputs", diffEach(a.Inputs, b.Inputs, Edge.diff))
	o.within("outputs", diffEach(a.Outputs, b.Outputs, Edge.diff))
	o.within("operators", diffEach(a.Operators, b.Operators, Operator.diff))
	optional(&o, "degraded", a.Degraded, b.Degraded)
	optional(&o, "degraded_reason", a.DegradedReason, b.DegradedReason)
	optional(&o, "job", a.Job, b.Job)
	optional(&o, "instances", a.Instances, b.Instances)
	optional(&o, "blocked_actors", a.BlockedActors, b.BlockedActors)
	return o
}

func (a Edge) diff(b Edge) (o object) {
	o.delay(a.Delay, b.Delay)
	o.rate("rate", a.Rate, b.Rate)
	o.lag(a.Lag, b.Lag)
	optional(&o, "internal", a.Internal, b.Internal)
	return o
}

func (a Operator) diff(b Operator) (o object) {
	o.rate("in", a.In, b.In)
	o.rate("out", a.Out, b.Out)
	o.number("records", a.Records, b.Records)
	return o
}

func (a Connector) diff(b Connector) (o object) {
	o.delay(a.Delay, b.Delay)
	o.text("type", a.Type, b.Type)
	o.lag(a.Lag, b.Lag)
	o.text("class", a.Class, b.Class)
	o.text("state", a.State, b.State)
	o.number("tasks", a.Tasks, b.Tasks)
	o.number("failed", a.Failed, b.Failed)
	optional(&o, "error", a.Error, b.Error)
	o.rate("rate", a.Rate, b.Rate)
	o.within("topics", diffEach(a.Topics, b.Topics, Edge.diff))
	optional(&o, "degraded", a.Degraded, b.Degraded)
	optional(&o, "degraded_reason", a.DegradedReason, b.DegradedReason)
	optional(&o, "warnings", a.Warnings, b.Warnings)
	return o
}

func (a Client) diff(b Client) (o object) {
	o.within("writes", diffEach(a.Writes, b.Writes, Transfer.diff))
	o.within("reads", diffEach(a.Reads, b.Reads, Transfer.diff))
	return o
}

func (a Transfer) diff(b Transfer) (o object) {
	o.rate("rate", a.Rate, b.Rate)
	o.rate("bytes_rate", a.BytesRate, b.BytesRate)
	return o
}

// diffEach patches a map, in name order: null for a removed entry, the whole value for a new one, and the changes for the rest.
func diffEach[V any](was, is map[string]V, diff func(a, b V) object) (o object) {
	changed, stayed := map[string][]byte{}, 0
	for name, b := range is {
		a, known := was[name]
		if !known {
			changed[name] = marshal(b)
			continue
		}
		stayed++
		if d := diff(a, b); d != nil {
			changed[name] = d.closed()
		}
	}
	if stayed < len(was) {
		for name := range was {
			if _, stays := is[name]; !stays {
				changed[name] = null
			}
		}
	}
	if len(changed) == 0 {
		return nil
	}
	names := make([]string, 0, len(changed))
	for name := range changed {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		o.put(name, changed[name])
	}
	return o
}

// object is a JSON object without its closing brace; nil has no members.
type object []byte

var null = []byte("null")

func (o object) closed() []byte {
	if o == nil {
		return []byte("{}")
	}
	return append(o, '}')
}

// key starts a JSON member, and returns the buffer to which its value is appended.
func (o object) key(name string) []byte {
	if o == nil {
		o = append(make(object, 0, 64), '{')
	} else {
		o = append(o, ',')
	}
	for i := range len(name) {
		if c := name[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			return append(append(o, marshal(name)...), ':')
		}
	}
	return append(append(append(o, '"'), name...), '"', ':')
}

func (o *object) put(key string, value []byte) { *o = append(o.key(key), value...) }

func (o *object) within(key string, d object) {
	if d != nil {
		o.put(key, d.closed())
	}
}

func (o *object) number(key string, a, b int64) {
	if a != b {
		*o = strconv.AppendInt(o.key(key), b, 10)
	}
}

func (o *object) lag(a, b *int64) {
	switch {
	case a != nil && b != nil:
		o.number("lag", *a, *b)
	case a != b:
		o.put("lag", marshal(b))
	}
}

func (o *object) delay(a, b Delay) {
	optional(o, "lag_since_ms", a.LagSinceMs, b.LagSinceMs)
	optional(o, "lag_state", a.LagState, b.LagState)
}

func (o *object) rate(key string, a, b float64) {
	if a != b {
		*o = strconv.AppendFloat(o.key(key), b, 'f', -1, 64)
	}
}

func (o *object) flag(key string, a, b bool) {
	if a != b {
		*o = strconv.AppendBool(o.key(key), b)
	}
}

func (o *object) text(key, a, b string) {
	if a != b {
		o.put(key, marshal(b))
	}
}

func (o *object) list(key string, a, b []string) {
	if !slices.Equal(a, b) {
		o.put(key, marshal(b))
	}
}

// optional patches a JSON member that is omitted while it is zero.
func optional[T comparable](o *object, key string, a, b T) {
	var zero T
	switch {
	case a == b:
	case b == zero:
		o.put(key, null)
	default:
		o.put(key, marshal(b))
	}
}

func marshal(v any) []byte {
	b, _ := json.Marshal(v) // a State has only strings and finite numbers
	return b
}
