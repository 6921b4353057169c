package stream

// A counter with sources is the sum of its own increments and of the newest total of each origin. Those totals are its shares, which
// every record carries on in nats.HeaderCounterSources. A copy adds the difference to its share, so the sum is right even if the origin
// keeps only its newest record:
//
//	last record   total 12, shares {"eu":{"hits":"5"}}
//	copy from eu  total 9                                →   increment 4, total 16, shares {"eu":{"hits":"9"}}

import (
	"encoding/json"
	"math/big"
	"slices"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// addShare gives an increment its shares, and returns what it adds to the total. It fails for a record or shares that cannot be read.
func (r *proposed) addShare(previous counter, increment *big.Int) (_ *big.Int, ok bool) {
	if r.shares = previous.shares; !r.copied {
		r.setHeader(nats.HeaderCounterSources, r.shares)
		return increment, true
	}
	total := nats.ParseCounterValue(r.Record.Value)
	if total == nil {
		return nil, false
	}
	var shares map[string]map[string]string
	if len(r.shares) > 0 && json.Unmarshal(r.shares, &shares) != nil {
		return nil, false
	}
	from, _ := nats.ParseStreamSource(header(&r.Record, nats.HeaderStreamSource))
	if shares == nil {
		shares = map[string]map[string]string{}
	}
	if shares[from.Stream] == nil {
		shares[from.Stream] = map[string]string{}
	}
	was := new(big.Int)
	if text, has := shares[from.Stream][from.Subject]; has {
		if _, ok := was.SetString(text, 10); !ok {
			return nil, false
		}
	}
	shares[from.Stream][from.Subject] = total.String()
	r.shares, _ = json.Marshal(shares) // strings cannot fail
	increment = was.Sub(total, was)
	r.setHeader(nats.HeaderIncrement, increment.Append(nil, 10))
	r.setHeader(nats.HeaderCounterSources, r.shares)
	return increment, true
}

// setHeader replaces a header, or removes it for an empty value. The proposal's own headers stay, since it may be decided again.
func (r *proposed) setHeader(name string, value []byte) {
	named := func(h record.Header) bool { return h.Key == name }
	if slices.ContainsFunc(r.Record.Headers, named) {
		r.Record.Headers = slices.DeleteFunc(slices.Clone(r.Record.Headers), named)
	}
	if len(value) > 0 {
		r.Record.Headers = append(slices.Clip(r.Record.Headers), record.Header{Key: name, Value: value})
	}
}
