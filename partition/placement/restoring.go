package placement

import "github.com/millstream-io/millstream/proto/record"

// RestoringOn lists the replicas on a node whose topics are being restored. They do not run, but the store must keep their logs.
func RestoringOn(t *Table, m record.MemberID) (ids []record.ReplicaID) {
	if t == nil {
		return nil
	}
	for _, topic := range t.Topics {
		if !topic.Restoring {
			continue
		}
		for _, p := range topic.Partitions {
			for _, r := range p.Replicas {
				if r.Member == m {
					ids = append(ids, r.ID)
				}
			}
		}
	}
	return ids
}
