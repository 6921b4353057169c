package broker

import (
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
)

// The keys by which kafka-reassign-partitions.sh throttles a broker, in bytes per second.
const (
	keyLeaderRate   = "leader.replication.throttled.rate"
	keyFollowerRate = "follower.replication.throttled.rate"
)

func isThrottle(key string) bool { return key == keyLeaderRate || key == keyFollowerRate }

// rates returns the replication throttles of this node by key; 0 if unset.
func (b *Broker) rates() map[string]int64 {
	if self := b.Table().Members[b.c.Self]; self != nil {
		return map[string]int64{keyLeaderRate: self.LeaderRate, keyFollowerRate: self.FollowerRate}
	}
	return nil
}

// throttles describes the replication throttles that are set.
func (b *Broker) throttles() (entries []config.Entry) {
	rates := b.rates()
	for _, key := range []string{keyLeaderRate, keyFollowerRate} {
		if rate := rates[key]; rate > 0 {
			entries = append(entries, config.Entry{
				Key: key, Value: strconv.FormatInt(rate, 10), Default: strconv.FormatInt(b.Table().Balancer.Rate(), 10),
				Source: config.SourceDynamicBroker, Type: config.TypeLong, Doc: "Bytes per second that moves of replicas may copy.",
			})
		}
	}
	return entries
}

// throttle applies the changes of a request to this node's replication throttles, and stores the result in out.
func (b *Broker) throttle(a []AlterConfig, out []AlteredConfig, validateOnly bool, deadline time.Time, done func()) {
	at := slices.IndexFunc(out, func(r AlteredConfig) bool { return r.Type == ResourceBroker && r.Name != "" && r.Err == nil })
	if at < 0 {
		done()
		return
	}
	change, err := b.rateChange(a[at])
	out[at].Err = err
	if err != nil || change.LeaderRate == 0 && change.FollowerRate == 0 {
		done()
		return
	}
	request := controller.AlterBalancer{Change: change, ValidateOnly: validateOnly, Deadline: deadline}
	ask(b, deadline, request, func(_ controller.Done, err error) {
		out[at].Err = err
		done()
	})
}

func (b *Broker) rateChange(a AlterConfig) (meta.BalancerChange, error) {
	c := meta.BalancerChange{Member: b.c.Self}
	for key, to := range map[string]*int64{keyLeaderRate: &c.LeaderRate, keyFollowerRate: &c.FollowerRate} {
		at := slices.IndexFunc(a.Ops, func(op config.Op) bool { return op.Key == key })
		switch {
		case at < 0 && a.Replace, at >= 0 && a.Ops[at].Verb == config.Delete:
			*to = -min(b.rates()[key], 1)
		case at >= 0:
			op := a.Ops[at]
			if op.Verb == config.Set && op.Value != nil {
				*to, _ = strconv.ParseInt(*op.Value, 10, 64) // an invalid number stays 0
			}
			if *to <= 0 {
				return c, fault.New(fault.InvalidConfig, "%s can be set to a number above 0, or deleted", key).WithHint("give bytes per second")
			}
		}
	}
	return c, nil
}
