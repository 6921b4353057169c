package cluster

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/gateway/insight"
)

// traceReport is the name under which members ask each other for traces.
const traceReport = "traces"

// insightRoutes are the graphs of applications and the traces of records.
func (m *Member) insightRoutes(x *router.Router) {
	x.Mount(insight.Routes(insight.Options{Ask: m.askForTraces, Now: m.config.Now}))
}

// reportTraces answers another member, or this one.
func (m *Member) reportTraces(_ context.Context, request []byte) ([]byte, error) {
	var q trace.Question
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, fmt.Errorf("read a question for traces: %w", err)
	}
	return json.Marshal(m.apps.Traces(q))
}

func (m *Member) askForTraces(ctx context.Context, q trace.Question) (all []insight.Answer) {
	request, err := json.Marshal(q)
	must(err == nil, "a question for traces has no JSON: %v", err)
	for _, a := range m.inquiry.AskAll(ctx, traceReport, request) {
		answer := insight.Answer{Member: a.Member, Err: a.Err}
		if a.Err == nil {
			answer.Err = json.Unmarshal(a.Report, &answer.Apps)
		}
		all = append(all, answer)
	}
	return all
}
