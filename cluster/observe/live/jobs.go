package live

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
)

// JobPart is what a coordinator adds to the AppPart of a job, which covers all instances.
type JobPart struct {
	State     string   `json:"state"`
	Instances int64    `json:"instances"`
	Globals   []string `json:"globals,omitempty"` // the topics of its global tables
}

func (a *App) addJob(j *JobPart) {
	if j == nil {
		return
	}
	a.Job, a.Instances = true, j.Instances
	if j.State == app.Failed || j.State == app.Unknown {
		a.State = j.State
	}
}

// dropJobTraffic removes from the clients what jobs read and write, because their applications show it.
func dropJobTraffic(is *State, reporting []*rates) {
	c, ok := is.Clients[jobreport.ClientID]
	if !ok {
		return
	}
	var prefixes []string
	for _, r := range reporting {
		for _, part := range r.part.Apps {
			if part.Job == nil {
				continue
			}
			prefixes = append(prefixes, part.Name+"-")
			for _, t := range part.Inputs {
				delete(c.Reads, t.Topic)
			}
			for _, topic := range part.Job.Globals {
				delete(c.Reads, topic)
			}
			for _, t := range part.Outputs {
				delete(c.Writes, t.Topic)
			}
		}
	}
	for _, topics := range []map[string]Transfer{c.Reads, c.Writes} {
		for topic := range topics {
			internal := strings.HasSuffix(topic, "-changelog") || strings.HasSuffix(topic, "-repartition")
			if internal && slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(topic, p) }) {
				delete(topics, topic)
			}
		}
	}
	if len(c.Reads)+len(c.Writes) == 0 {
		delete(is.Clients, jobreport.ClientID)
	}
}
