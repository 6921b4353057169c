package main

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
)

// clients is the number of clients that authenticate concurrently.
const clients = 8

// authMethod is one way to authenticate.
type authMethod struct {
	name string
	most int                 // limit on the number of authentications
	as   func(n int) kgo.Opt // credentials for the nth authentication
}

func (c settings) authMethods() []authMethod {
	same := func(name string, as kgo.Opt) authMethod {
		return authMethod{name, math.MaxInt, func(int) kgo.Opt { return as }}
	}
	byPlain := func(n int) kgo.Opt { return kgo.SASL(plain.Auth{User: userName(n), Pass: password}.AsMechanism()) }
	return []authMethod{
		same("certificate", kgo.DialTLSConfig(c.keys.shown)),
		same("SCRAM-SHA-256", kgo.SASL(scram256(userName(0)))),
		same("SCRAM-SHA-512", kgo.SASL(scram.Auth{User: userName(0), Pass: password}.AsSha512Mechanism())),
		{"PLAIN/first", c.users, byPlain},
		same("PLAIN", byPlain(0)),
		same("OAUTHBEARER", kgo.SASL(oauth.Auth{Token: c.keys.token}.AsMechanism())),
	}
}

// logIn makes each client authenticate repeatedly for a time, and at least once unless the method's limit is reached.
func (c settings) logIn(ctx context.Context, p *harness.Process, w authMethod) (map[string]float64, error) {
	before, err := measure.CPU(p.Pid())
	if err != nil {
		return nil, err
	}
	var next, done atomic.Int64
	var running sync.WaitGroup
	begin, errs := time.Now(), make([]error, clients)
	for i := range errs {
		running.Go(func() {
			for n := int(next.Add(1) - 1); n < w.most; n = int(next.Add(1) - 1) {
				errs[i] = c.once(ctx, p.Kafka, w.as(n))
				if done.Add(1); errs[i] != nil || time.Since(begin) > c.seconds/2 {
					return
				}
			}
		})
	}
	running.Wait()
	took, logins := time.Since(begin), float64(done.Load())
	after, err := measure.CPU(p.Pid())
	return map[string]float64{"logins_per_s": logins / took.Seconds(), "server_cpu_ms": (after - before).Seconds() * 1000 / logins},
		errors.Join(append(errs, err)...)
}

// once opens one connection and sends a request that requires authentication.
func (c settings) once(ctx context.Context, address string, as kgo.Opt) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DisableClientMetrics(), kgo.DialTLSConfig(c.keys.trust), as)
	if err != nil {
		return err
	}
	defer client.Close()
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{}
	_, err = client.SeedBrokers()[0].Request(ctx, q)
	return err
}
