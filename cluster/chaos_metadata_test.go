//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
)

// Two things are guaranteed to be linearisable: completed changes, and reads that the leader of the metadata log serves through
// that log (meta.Read). A response from a node's own table may be stale, and so may an error.

// verb is what a client does with a topic.
type verb int

const (
	create verb = iota
	alter
	remove
	look
)

// act is one operation. Every create and alter sets a unique value.
type act struct {
	verb  verb
	topic string
	value string
}

// end is how an act ended: with the value that was seen, or without a response.
type end struct {
	value string
	open  bool
}

// metadataModel is a topic: the value that it has, "" where there is no topic.
var metadataModel = porcupine.Model{
	Partition: func(all []porcupine.Operation) (parts [][]porcupine.Operation) {
		at := map[string]int{}
		for _, o := range all {
			topic := o.Input.(act).topic
			i, known := at[topic]
			if !known {
				i, parts = len(parts), append(parts, nil)
				at[topic] = i
			}
			parts[i] = append(parts[i], o)
		}
		return parts
	},
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		has, a, e := state.(string), input.(act), output.(end)
		if a.verb == look {
			return has == e.value, has
		}
		if fits := (has == "") == (a.verb == create); !fits {
			return e.open, has // rejected, but the response was lost
		}
		return true, a.value // "" for a removal
	},
}

// history is what clients did with topics. The zero value is an empty one.
type history struct {
	mu   sync.Mutex
	time int64 // counts calls and returns: fake time stalls while nodes work
	all  []porcupine.Operation
}

func (h *history) now() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.time++
	return h.time
}

// add records an operation that ended now. One without a response may take effect at any later time.
func (h *history) add(client int, a act, called int64, e end) {
	at := h.now()
	if e.open {
		at = math.MaxInt64
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all = append(h.all, porcupine.Operation{ClientId: client, Input: a, Call: called, Output: e, Return: at})
}

// verdictWithin is the time limit of the linearisability checker. It needs milliseconds, unless very many acts have no response.
const verdictWithin = time.Minute

// checkTried demands that every verb has succeeded in one of several histories. In a single one chance may leave a verb out.
func checkTried(t *testing.T, histories []*history) {
	t.Helper()
	done := map[verb]int{}
	for _, h := range histories {
		for _, o := range h.all {
			if !o.Output.(end).open {
				done[o.Input.(act).verb]++
			}
		}
	}
	if len(histories) > 1 && len(done) <= int(look) {
		t.Errorf("not everything was tried: %v", done)
	}
}

func (h *history) check(t *testing.T) {
	t.Helper()
	if result := porcupine.CheckOperationsTimeout(metadataModel, h.all, verdictWithin); result != porcupine.Ok {
		t.Errorf("whether the metadata is linearisable: %s", result)
		for _, o := range h.all {
			t.Logf("%d to %d, node %d: %+v, %+v", o.Call, o.Return, o.ClientId, o.Input, o.Output)
		}
	}
}

// change makes, changes, removes and reads a few topics at one node until all is calm.
func (c *chaos) change(n int, calm <-chan struct{}) {
	rng := rand.New(rand.NewPCG(c.seed, uint64(10+n)))
	client := c.wire(n).client(c.t)
	defer client.Close()
	topics := []string{"a", "b"}
	for i := 1; ; i++ {
		select {
		case <-calm:
			return
		case <-time.After(time.Duration(rng.IntN(500)) * time.Millisecond):
		}
		if a := (act{verb: verb(rng.IntN(int(look) + 1)), topic: topics[rng.IntN(len(topics))]}); a.verb == look {
			c.look(n, topics)
		} else {
			if a.verb != remove {
				a.value = strconv.Itoa(n*1_000_000_000 + i)
			}
			called := c.changes.now()
			e, refused := a.send(client)
			if !refused {
				c.changes.add(n, a, called, e)
			}
			if e.open && !refused {
				<-time.After(time.Second) // each doubles the work of the checker
			}
		}
	}
}

// look asks the metadata log: one node after the other, since only the leader answers.
func (c *chaos) look(n int, topics []string) {
	called := c.changes.now()
	for i := range c.size {
		m, deadline := c.member((n+i)%c.size+1), time.Now().Add(time.Second)
		answered := make(chan any, 1)
		q := partition.Query{Question: meta.Read{}, Deadline: deadline}
		broker.Ask(*m.directory.Resident(m.id.metadata), deadline, q, func(a partition.Reply, _ error) { answered <- a.Answer })
		table, ok := (<-answered).(*placement.Table)
		if !ok {
			continue
		}
		for _, name := range topics {
			e := end{}
			if t := table.Topics[name]; t != nil {
				e.value = strconv.FormatInt(t.Config.RetentionMs, 10)
			}
			c.changes.add(n, act{verb: look, topic: name}, called, e)
		}
		return
	}
}

// send sends a change once. Refused: it has not taken effect, and never will.
func (a act) send(client *kgo.Client) (e end, refused bool) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	answer, err := client.SeedBrokers()[0].Request(ctx, a.request())
	if err != nil {
		return end{open: true}, errors.Is(err, net.ErrClosed) // the connection was never accepted
	}
	code := int16(0)
	switch r := answer.(type) {
	case *kmsg.CreateTopicsResponse:
		code = r.Topics[0].ErrorCode
	case *kmsg.IncrementalAlterConfigsResponse:
		code = r.Resources[0].ErrorCode
	case *kmsg.DeleteTopicsResponse:
		code = r.Topics[0].ErrorCode
	}
	switch err := kerr.ErrorForCode(code); {
	case err == nil:
		return end{}, false
	case a.verb == create: // one that was made and at once removed by another client is unknown, too
		return end{open: true}, err == kerr.TopicAlreadyExists
	default:
		return end{open: true}, err == kerr.UnknownTopicOrPartition || err == kerr.UnknownTopicID
	}
}

func (a act) request() kmsg.Request {
	const key, timeoutMs = "retention.ms", 3000
	switch a.verb {
	case create:
		t := kmsg.NewCreateTopicsRequestTopic()
		t.Topic, t.NumPartitions, t.ReplicationFactor = a.topic, 1, 3
		t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: key, Value: &a.value}}
		return &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{t}, TimeoutMillis: timeoutMs}
	case alter:
		r := kmsg.NewIncrementalAlterConfigsRequestResource()
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeTopic, a.topic
		r.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &a.value}}
		return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}}
	default:
		t := kmsg.NewDeleteTopicsRequestTopic()
		t.Topic = &a.topic
		return &kmsg.DeleteTopicsRequest{TopicNames: []string{a.topic}, Topics: []kmsg.DeleteTopicsRequestTopic{t}, TimeoutMillis: timeoutMs}
	}
}

// Goal: the checker of histories finds what is not linearisable, and nothing else. Method: short histories of one topic.
func TestHistoryFinds(t *testing.T) {
	type op struct {
		verb         verb
		value        string
		called, done int64 // 0: without a response
	}
	for name, c := range map[string]struct {
		ops  []op
		well bool
	}{
		"as it should be":       {[]op{{create, "1", 1, 2}, {look, "1", 3, 4}, {remove, "", 5, 6}, {look, "", 7, 8}}, true},
		"seen while it happens": {[]op{{create, "1", 1, 9}, {look, "1", 2, 3}}, true},
		"without an answer":     {[]op{{create, "1", 1, 0}, {look, "", 2, 3}, {look, "1", 4, 5}}, true},
		"refused unheard":       {[]op{{create, "1", 1, 2}, {create, "2", 3, 0}, {look, "1", 4, 5}}, true},
		"a stale read":          {[]op{{create, "1", 1, 2}, {alter, "2", 3, 4}, {look, "1", 5, 6}}, false},
		"a lost change":         {[]op{{create, "1", 1, 2}, {look, "", 3, 4}}, false},
		"made twice":            {[]op{{create, "1", 1, 2}, {create, "2", 3, 4}}, false},
		"gone and back":         {[]op{{create, "1", 1, 0}, {look, "1", 2, 3}, {remove, "", 4, 5}, {look, "1", 6, 7}}, false},
		"a value of nobody":     {[]op{{create, "1", 1, 2}, {look, "3", 3, 4}}, false},
	} {
		var h []porcupine.Operation
		for _, o := range c.ops {
			a, e := act{verb: o.verb, value: o.value}, end{open: o.done == 0}
			if o.verb == look {
				a.value, e.value = "", o.value
			}
			if e.open {
				o.done = math.MaxInt64
			}
			h = append(h, porcupine.Operation{Input: a, Call: o.called, Output: e, Return: o.done})
		}
		if porcupine.CheckOperations(metadataModel, h) != c.well {
			t.Errorf("%s: linearisable is not %t", name, c.well)
		}
	}
}
