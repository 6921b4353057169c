package cluster

import (
	"github.com/millstream-io/millstream/cluster/gateway/http/api"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/registry"
)

// apiRoutes are those for records, topics, groups and applications.
func (m *Member) apiRoutes(x *router.Router) {
	api.Mount(x, api.Options{Registry: func() *registry.Registry { return m.registry }, Filter: m.config.Filter, Now: m.config.Now})
}
