package archive

import (
	"strings"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// LossesOf returns what is missing of a topic of the backup, as losses of the topic with this id. They leave out the errors, which may
// differ between the nodes that must write the same metadata.
func (p *Plan) LossesOf(topic string, id record.TopicID) (losses []meta.Loss) {
	for _, m := range p.Missing { // ordered by partition and offset
		if m.Topic != topic || m.To == m.From {
			continue
		}
		if n := len(losses); n == 0 || losses[n-1].Partition != record.Partition(m.Partition) {
			losses = append(losses, p.LossOf(id, record.Partition(m.Partition)))
		}
		l, r := &losses[len(losses)-1], meta.LostRange{From: record.Offset(m.From), To: record.Offset(m.To)}
		if n := len(l.Ranges); n > 0 && l.Ranges[n-1].To == r.From {
			l.Ranges[n-1].To = r.To
		} else {
			l.Ranges = append(l.Ranges, r)
		}
	}
	return losses
}

// LossOf returns a loss by this restore, without ranges.
func (p *Plan) LossOf(id record.TopicID, n record.Partition) meta.Loss {
	return meta.Loss{Topic: id, Partition: n, Cause: meta.LostByRestore, TimeMs: p.Began.UnixMilli()}
}

// LaterLosses returns what may have been written to a topic after the backup, as losses of the topic with this id.
func (p *Plan) LaterLosses(topic string, id record.TopicID) (losses []meta.Loss) {
	for n, log := range p.Manifest.Topics[topic] {
		l := p.LossOf(id, record.Partition(n))
		l.Ranges, l.Detail = []meta.LostRange{{From: log.End, To: meta.OpenEnd}}, "only if records were written after backup "+p.Manifest.ID
		losses = append(losses, l)
	}
	return losses
}

// EndsOf returns the recorded ends of a topic of the backup. New records take the offsets after its logs, even if those are below an end.
func (p *Plan) EndsOf(topic *placement.Topic) []placement.Ends {
	ends := topic.Ends
	for n, log := range p.Manifest.Topics[topic.Name] {
		ends = placement.WithReusedOffsets(ends, n, log.End)
	}
	return ends
}

// OfApplication reports whether a topic is named like one that holds an application's state, or records on their way there.
func OfApplication(topic string) bool {
	return strings.HasSuffix(topic, "-changelog") || strings.HasSuffix(topic, "-repartition")
}

// clusterLosses leaves the gaps of a withheld topic to the restore that serves it.
func (p *Plan) clusterLosses() (losses []meta.Loss) {
	for _, topic := range p.Manifest.Table.TopicsByName() {
		if _, withheld := p.Withheld[topic.Name]; !withheld {
			losses = append(losses, p.LossesOf(topic.Name, topic.ID)...)
		} else if OfApplication(topic.Name) {
			l := p.LossOf(topic.ID, meta.AllPartitions)
			l.Cause = meta.LostWithheld
			losses = append(losses, l)
		}
	}
	return losses
}
