package dataflow

import (
	"slices"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// withHeaders gives results their own source.HeaderMicros, and notes of JSON's null, in place of those of an input record.
func (l *lowering) withHeaders(encoder *source.Encoder, results stream) stream {
	hasTimes := source.HasTimes(l.plan.Sink) || slices.ContainsFunc(l.plan.Sources, source.HasTimes)
	if (l.query.Plan.Times == expr.RoundedMillis || !hasTimes) && !encoder.NotesJSONNulls() {
		return results // as in 0.3.0: hosts compare the nodes of their topologies
	}
	create := func() topology.Processor[source.Key, row.Row, source.Key, row.Row] { return headerSetter{encoder} }
	return topology.Process(results, create, topology.Transparent())
}

type headerSetter struct{ encoder *source.Encoder }

func (headerSetter) Init(*processorContext) error { return nil }
func (headerSetter) Close() error                 { return nil }

func (s headerSetter) Process(ctx *processorContext, r record) error {
	r.Headers = s.encoder.Headers(r.Headers, r.Value)
	ctx.Forward(r)
	return nil
}
