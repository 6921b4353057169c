package cluster

import (
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/restproxy"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// proxyRoutes are those of Confluent's REST proxy. They ask for the port only once a request is let in.
func (m *Member) proxyRoutes(x *router.Router, guarded func() broker.Port) {
	restproxy.Mount(x, restproxy.Options{
		Client: func(who broker.Who, opts ...client.Option) *client.Client {
			return client.New(m.transportAs(who, guarded()), opts...)
		},
		Registry:  func(who broker.Who) registered.Registry { return m.schemasAs(who, guarded()) },
		Languages: m.config.Schemas, Instances: &m.instances, Address: m.config.AdvertisedHTTP,
	})
}
