package api

import (
	"context"
	_ "embed"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/proto/record"
)

//go:embed admin_openapi.json
var adminOpenAPI []byte

// Admin is what the routes of nodes and transactions need beside the port. Its functions block, and check no ACLs.
type Admin struct {
	// Nodes requests the JSON of a NodeReport from each of the nodes.
	Nodes func(context.Context, []record.MemberID) []fanout.Response
	// Volume measures the disk of this node's logs.
	Volume func() (path string, total, usable int64)
	// Hanging finds the transactions that no coordinator knows of. It needs the node's own permissions: to a caller who sees only
	// some transactional ids, the transactions of all others would seem to hang.
	Hanging func(context.Context) ([]client.OpenTransaction, error)
}

func (r *routes) mountAdmin(d *router.Router) {
	list := func(handle func(call) error, parameters ...string) router.Route {
		return r.route(handle, append(parameters, "contains", "offset", "limit")...)
	}
	d.Mount(router.Set{OpenAPI: adminOpenAPI, Timeout: requestTimeout, Routes: map[string]router.Route{
		"GET /api/v1/subjects":                      list(call.listSubjects, "deleted"),
		"GET /api/v1/subjects/{subject}":            r.route(call.showSubject),
		"GET /api/v1/subjects/{subject}/comparison": r.route(call.compareVersions, "from", "to"),

		"GET /api/v1/whoami":          r.route(call.whoAmI),
		"GET /api/v1/users":           list(call.listUsers),
		"POST /api/v1/users":          r.route(call.createUser),
		"PATCH /api/v1/users/{user}":  r.route(call.changePassword),
		"DELETE /api/v1/users/{user}": r.route(call.deleteUser, "force"),
		"GET /api/v1/acls":            list(call.listACLs, "user", "resource_type"),
		"POST /api/v1/acls":           r.route(call.createACLs, "force"),
		"POST /api/v1/acls/delete":    r.route(call.deleteACLs, "force"),
		"GET /api/v1/acls/explain":    r.route(call.explainAccess, "user", "host", "operation", "resource_type", "name"),
		"GET /api/v1/quotas":          list(call.listQuotas),
		"PATCH /api/v1/quotas":        r.route(call.alterQuota),

		"GET /api/v1/queues":                         list(call.listQueues),
		"POST /api/v1/queues":                        r.route(call.createQueue),
		"GET /api/v1/queues/{topic}/{queue}":         r.route(call.showQueue),
		"PATCH /api/v1/queues/{topic}/{queue}":       r.route(call.alterQueue),
		"DELETE /api/v1/queues/{topic}/{queue}":      r.route(call.deleteQueue),
		"POST /api/v1/queues/{topic}/{queue}/pause":  r.route(call.pauseQueue),
		"POST /api/v1/queues/{topic}/{queue}/resume": r.route(call.resumeQueue),
		"POST /api/v1/queues/{topic}/{queue}/reset":  r.route(call.resetQueue),

		"GET /api/v1/streams":                    list(call.listStreams),
		"GET /api/v1/streams/{stream}":           r.route(call.showStream),
		"GET /api/v1/streams/{stream}/consumers": list(call.listConsumers),
		"GET /api/v1/streams/{stream}/subjects":  list(call.listStreamSubjects, "pattern"),
		"GET /api/v1/streams/{stream}/messages":  r.route(call.listMessages, "pattern", "from", "limit"),
		"POST /api/v1/streams/{stream}/purge":    r.route(call.purgeStream),

		"GET /api/v1/buckets":                         list(call.listBuckets),
		"GET /api/v1/buckets/kv/{bucket}/keys":        list(call.listKeys, "pattern"),
		"GET /api/v1/buckets/kv/{bucket}/entry":       r.route(call.showKey, "key"),
		"PUT /api/v1/buckets/kv/{bucket}/entry":       r.route(call.putKey, "key", "revision"),
		"DELETE /api/v1/buckets/kv/{bucket}/entry":    r.route(call.deleteKey, "key", "revision"),
		"GET /api/v1/buckets/object/{bucket}/objects": list(call.listObjects),
		"GET /api/v1/buckets/object/{bucket}/content": r.route(call.downloadObject, "name"),

		"GET /api/v1/transactions":                list(call.listTransactions),
		"GET /api/v1/transactions/{id}":           r.route(call.showTransaction),
		"POST /api/v1/transactions/{id}/abort":    r.route(call.abortTransaction),
		"GET /api/v1/hanging-transactions":        r.route(call.listHanging),
		"POST /api/v1/hanging-transactions/abort": r.route(call.abortHanging),

		"GET /api/v1/nodes":                 r.route(call.listNodes),
		"GET /api/v1/nodes/{node}/settings": r.route(call.showNodeSettings),
		"GET /api/v1/nodes/{node}/memory":   r.route(call.showNodeMemory),
		"POST /api/v1/nodes/{node}/drain":   r.route(call.drainNode),
		"POST /api/v1/nodes/{node}/undrain": r.route(call.undrainNode),
		"GET /api/v1/balancer":              r.route(call.showBalancer),
		"PATCH /api/v1/balancer":            r.route(call.alterBalancer),
	}})
}
