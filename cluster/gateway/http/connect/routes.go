package connect

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/fault"
)

// dialect is the Kafka Connect version whose API this is. Clients use it to decide which requests they may send.
const dialect = "4.0.0"

// routes are Kafka Connect's, except preview, snapshot, compare, skip and dead-letters.
var routes = map[string]func(*call) (any, error){
	"GET /{$}": func(c *call) (any, error) {
		return map[string]string{"version": dialect, "commit": "millstream", "kafka_cluster_id": c.clusterID}, nil
	},

	"GET /connectors":                 (*call).list,
	"GET /connectors/{$}":             (*call).list,
	"POST /connectors":                (*call).create,
	"POST /connectors/{$}":            (*call).create,
	"GET /connectors/{name}":          func(c *call) (any, error) { return c.api.Get(c.Context(), c.Who, c.name()) },
	"DELETE /connectors/{name}":       (*call).delete,
	"GET /connectors/{name}/config":   (*call).config,
	"PUT /connectors/{name}/config":   (*call).put,
	"PATCH /connectors/{name}/config": (*call).patch,
	"GET /connectors/{name}/status":   func(c *call) (any, error) { return c.api.Status(c.Context(), c.Who, c.name()) },

	"PUT /connectors/{name}/pause":     func(c *call) (any, error) { return accepted, c.api.Pause(c.Context(), c.Who, c.name()) },
	"PUT /connectors/{name}/resume":    func(c *call) (any, error) { return accepted, c.api.Resume(c.Context(), c.Who, c.name()) },
	"PUT /connectors/{name}/stop":      func(c *call) (any, error) { return done, c.api.Stop(c.Context(), c.Who, c.name()) },
	"POST /connectors/{name}/restart":  (*call).restart,
	"POST /connectors/{name}/snapshot": (*call).snapshot,
	"POST /connectors/{name}/compare":  (*call).compare,
	"POST /connectors/{name}/skip":     (*call).skip,

	"GET /connectors/{name}/dead-letters":         (*call).deadLetters,
	"POST /connectors/{name}/dead-letters/resend": (*call).resend,

	"GET /connectors/{name}/tasks":                 (*call).tasks,
	"GET /connectors/{name}/tasks/{task}/status":   (*call).taskStatus,
	"POST /connectors/{name}/tasks/{task}/restart": (*call).restartTask,

	"GET /connectors/{name}/topics":       (*call).topics,
	"PUT /connectors/{name}/topics/reset": (*call).resetTopics,
	"GET /connectors/{name}/offsets":      (*call).offsets,
	"PATCH /connectors/{name}/offsets":    (*call).alterOffsets,
	"DELETE /connectors/{name}/offsets":   func(c *call) (any, error) { return withMessage(c.api.ResetOffsets(c.Context(), c.Who, c.name())) },

	"GET /connector-plugins":                        (*call).plugins,
	"GET /connector-plugins/{$}":                    (*call).plugins,
	"GET /connector-plugins/{name}/config":          (*call).keys,
	"PUT /connector-plugins/{name}/config/validate": (*call).validate,
	"POST /connector-plugins/{name}/preview":        (*call).preview,

	"GET /admin/loggers":        (*call).loggers,
	"GET /admin/loggers/{$}":    (*call).loggers,
	"GET /admin/loggers/{name}": func(c *call) (any, error) { return c.api.Logger(c.Context(), c.Who, c.name()) },
	"PUT /admin/loggers/{name}": (*call).setLevel,
}

// The responses without a body.
var (
	accepted = reply{status: http.StatusAccepted}
	done     = reply{status: http.StatusNoContent}
)

// nonNil makes sure that JSON has an empty list instead of null.
func nonNil[T any](all []T, err error) ([]T, error) { return append([]T{}, all...), err }

func withMessage(message string, err error) (any, error) {
	return map[string]string{"message": message}, err
}

func (c *call) name() string { return c.PathValue("name") }

func (c *call) list() (any, error) {
	expand := strings.Split(strings.Join(c.URL.Query()["expand"], ","), ",")
	all, err := c.api.List(c.Context(), c.Who, slices.Contains(expand, "info"), slices.Contains(expand, "status"))
	names, byName := []string{}, map[string]report.Listed{}
	for _, l := range all {
		names, byName[l.Name] = append(names, l.Name), l
	}
	if c.URL.Query().Has("expand") {
		return byName, err
	}
	return names, err
}

func (c *call) create() (any, error) {
	asked, err := c.creation()
	if err != nil {
		return nil, err
	}
	info, err := c.api.Create(c.Context(), c.Who, asked)
	if err != nil {
		return nil, err
	}
	return c.created(info), nil
}

func (c *call) created(info report.Info) reply {
	c.Writer.Header().Set("Location", (&url.URL{Path: "/connectors"}).JoinPath(url.PathEscape(info.Name)).String())
	return reply{http.StatusCreated, info}
}

// delete has a response body only if something could not be cleaned up.
func (c *call) delete() (any, error) {
	keep, given := c.URL.Query()["keep"]
	if given && !slices.Equal(keep, []string{"positions"}) {
		return nil, fault.New(fault.InvalidRequest, "keep takes the word positions").WithHint("nothing was deleted")
	}
	left, err := c.api.Delete(c.Context(), c.Who, c.name(), given)
	if len(left.Warnings) > 0 {
		return left, err
	}
	return done, err
}

func (c *call) config() (any, error) {
	info, err := c.api.Get(c.Context(), c.Who, c.name())
	return info.Config, err
}

func (c *call) put() (any, error) {
	config, err := c.settings()
	if err != nil {
		return nil, err
	}
	info, isNew, err := c.api.Put(c.Context(), c.Who, c.name(), config)
	if err == nil && isNew {
		return c.created(info), nil
	}
	return info, err
}

func (c *call) patch() (any, error) {
	changes, err := c.changes()
	if err != nil {
		return nil, err
	}
	return c.api.Patch(c.Context(), c.Who, c.name(), changes)
}

func (c *call) restart() (any, error) {
	what := report.Restart{IncludeTasks: c.IsTrue("includeTasks"), OnlyFailed: c.IsTrue("onlyFailed")}
	status, err := c.api.Restart(c.Context(), c.Who, c.name(), what)
	if what == (report.Restart{}) {
		return done, err
	}
	return reply{http.StatusAccepted, status}, err
}

func (c *call) snapshot() (any, error) {
	var asked report.Snapshot
	if err := c.ReadJSON(&asked, `{"table":"public.orders"}`); err != nil {
		return nil, err
	}
	s, ok := c.api.(worker.Snapshotter)
	if !ok {
		return nil, fault.New(fault.InvalidRequest, "this node takes no requests for snapshots")
	}
	return accepted, s.Snapshot(c.Context(), c.Who, c.name(), asked)
}

func (c *call) compare() (any, error) {
	var asked report.Compare
	if err := c.ReadJSON(&asked, `{"tables":["public.orders"]}`); err != nil {
		return nil, err
	}
	w, ok := c.api.(*worker.Worker)
	if !ok {
		return nil, fault.New(fault.InvalidRequest, "this node takes no requests for comparisons")
	}
	stored, err := w.Compare(c.Context(), c.Who, c.name(), asked)
	return reply{http.StatusAccepted, stored}, err
}

func (c *call) skip() (any, error) {
	asked := report.Skip{Partition: -1, Offset: -1} // neither has a default
	if err := c.ReadJSON(&asked, `{"topic":"orders","partition":0,"offset":41}`); err != nil {
		return nil, err
	}
	s, ok := c.api.(worker.Skipper)
	if !ok {
		return nil, fault.New(fault.InvalidRequest, "this node takes no requests to skip records")
	}
	return accepted, s.Skip(c.Context(), c.Who, c.name(), asked)
}

func (c *call) tasks() (any, error) { return nonNil(c.api.Tasks(c.Context(), c.Who, c.name())) }

func (c *call) task() (int, error) {
	n, err := strconv.Atoi(c.PathValue("task"))
	if err != nil || n < 0 {
		return 0, fault.New(fault.ResourceNotFound, "there is no task %.40q", c.PathValue("task")).WithHint("tasks have numbers from 0")
	}
	return n, nil
}

func (c *call) taskStatus() (any, error) {
	n, err := c.task()
	if err != nil {
		return nil, err
	}
	return c.api.TaskStatus(c.Context(), c.Who, c.name(), n)
}

func (c *call) restartTask() (any, error) {
	n, err := c.task()
	if err != nil {
		return nil, err
	}
	return done, c.api.RestartTask(c.Context(), c.Who, c.name(), n)
}

func (c *call) topics() (any, error) {
	t, err := c.api.Topics(c.Context(), c.Who, c.name())
	t.Topics, err = nonNil(t.Topics, err)
	return map[string]report.Topics{c.name(): t}, err
}

func (c *call) resetTopics() (any, error) {
	return accepted, c.api.ResetTopics(c.Context(), c.Who, c.name())
}

func (c *call) offsets() (any, error) {
	o, err := c.api.Offsets(c.Context(), c.Who, c.name())
	o.Offsets, err = nonNil(o.Offsets, err)
	return o, err
}

func (c *call) alterOffsets() (any, error) {
	o, err := c.offsetsBody()
	if err != nil {
		return nil, err
	}
	return withMessage(c.api.AlterOffsets(c.Context(), c.Who, c.name(), o))
}

func (c *call) plugins() (any, error) {
	all, err := nonNil(c.api.Plugins(c.Context(), c.Who, !c.URL.Query().Has("connectorsOnly") || c.IsTrue("connectorsOnly")))
	for i := range all {
		all[i].Version = dialect
	}
	return all, err
}

func (c *call) keys() (any, error) { return nonNil(c.api.Keys(c.Context(), c.Who, c.name())) }

func (c *call) validate() (any, error) {
	config, err := c.settings()
	if err != nil {
		return nil, err
	}
	if checker, ok := c.api.(worker.SettingsChecker); ok && c.IsTrue("offline") {
		return checker.CheckSettings(c.Context(), c.Who, c.name(), config)
	}
	return c.api.Validate(c.Context(), c.Who, c.name(), config)
}

func (c *call) preview() (any, error) {
	config, err := c.settings()
	if err != nil {
		return nil, err
	}
	n := 0
	if q := c.URL.Query(); q.Has("records") {
		if n, err = strconv.Atoi(q.Get("records")); err != nil || n < 1 {
			return nil, fault.New(fault.InvalidRequest, "records takes a number from 1")
		}
	}
	p, err := c.api.Preview(c.Context(), c.Who, c.name(), config, n)
	p.Records, err = nonNil(p.Records, err)
	return p, err
}

func (c *call) loggers() (any, error) { return c.api.Loggers(c.Context(), c.Who) }

func (c *call) setLevel() (any, error) {
	if scope := c.URL.Query().Get("scope"); scope != "" && !strings.EqualFold(scope, "worker") {
		return nil, fault.New(fault.InvalidRequest, "a log level applies to one node").WithHint("send the request to each node, without scope")
	}
	var body struct{ Level string }
	if err := c.ReadJSON(&body, `{"level":"DEBUG"}`); err != nil {
		return nil, err
	}
	return nonNil(c.api.SetLevel(c.Context(), c.Who, c.name(), body.Level))
}
