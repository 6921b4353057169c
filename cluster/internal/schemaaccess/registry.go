package schemaaccess

import (
	"context"
	nethttp "net/http"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client/schemas"
	registryapi "github.com/millstream-io/millstream/cluster/gateway/http/registry"
	httprouter "github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/metadata"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/internal/protection"
	"github.com/millstream-io/millstream/cluster/internal/registry"
	"github.com/millstream-io/millstream/cluster/internal/validation"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// Config is what a Registry works with. All fields are required.
type Config struct {
	Protection *protection.Protection
	Port       func() broker.Port // reaches all nodes; it is there before the first request
	Closing    func() bool
	Now        func() time.Time
	Enabled    bool // Open will be called
}

// Registry gives the code inside a node its clients of the schema registry.
type Registry struct {
	// Validator checks the schema ids of produced records. It is nil on a node without a registry.
	Validator *validation.Validator

	c      Config
	served *registry.Registry // nil on a node without one
}

// New returns a Registry whose clients are refused until Open.
func New(c Config) *Registry {
	r := &Registry{c: c}
	if c.Enabled {
		r.Validator = validation.New(c.Now)
	}
	return r
}

// Open creates the node's registry, which reads nothing yet. It sets o.CatchUp and o.Confirm.
func (r *Registry) Open(o registry.Options, cluster broker.Inner, meta *metadata.Service) {
	o.CatchUp = meta.AwaitCurrent
	o.Confirm = func(ctx context.Context) error {
		return meta.Retry(ctx, func() error { return confirmLeader(ctx, cluster, own.Deadline(ctx, o.Now)) })
	}
	r.served = registry.New(o)
	r.Validator.Open(r.served)
}

// Served is the node's registry, or nil.
func (r *Registry) Served() *registry.Registry { return r.served }

// Client acts as the node itself.
func (r *Registry) Client() *schemas.Client { return r.ClientAs(own.Who, r.c.Port()) }

// ClientAs is a client whose requests are checked against the ACLs of a port.
func (r *Registry) ClientAs(who broker.Who, acls broker.Port) *schemas.Client {
	gate := &httprouter.Gate{Who: func(nethttp.ResponseWriter, *nethttp.Request) (broker.Who, error) {
		switch {
		case r.served == nil:
			return who, schema.Refuse(schema.NotPermitted, "this node has no registry; set Config.Schemas to languages.All()")
		case r.c.Closing():
			return who, schema.Refuse(schema.LogFailed, "the node is closed")
		}
		return who, nil
	}}
	transport := registryapi.InProcess(gate, acls, registryapi.Options{Registry: r.Served, Audit: r.c.Protection.Note})
	return schemas.New("localhost", schemas.Options{Transport: transport})
}

// OfOwner is a client with the permissions of a definition's owner.
func (r *Registry) OfOwner(o definition.Owner) registered.Registry {
	who, restricted := r.c.Protection.CallerOf(o)
	if !restricted {
		return r.Client()
	}
	return r.ClientAs(who, r.c.Protection.Guard(r.c.Port()))
}

// confirmLeader requests the producers of the registry's partition: a leader responds to that only when its followers have confirmed
// its leadership.
func confirmLeader(ctx context.Context, cluster broker.Inner, deadline time.Time) error {
	a, err := broker.Await(ctx, func(done func([]broker.DescribedProducers)) {
		cluster.DescribeProducers(own.Who, []broker.PartitionName{{Topic: registry.Topic}}, deadline, done)
	})
	if err != nil {
		return err
	}
	if fault.CodeOf(a[0].Err) == fault.UnknownTopicOrPartition && cluster.Table().Topics[registry.Topic] == nil {
		return nil // the following read reports that the topic is gone
	}
	return a[0].Err
}
