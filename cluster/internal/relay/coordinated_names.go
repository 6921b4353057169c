package relay

import "github.com/millstream-io/millstream/cluster/broker"

// coordinatedNames returns the groups and transactional ids that a request names in JSON. A heartbeat is never JSON.
func coordinatedNames(q any) []string {
	switch q := q.(type) {
	case commit:
		return groupAndTransaction(q.Commit.Group, q.Commit.Within)
	case commitGroup:
		return groupAndTransaction(q.Commit.Group, q.Commit.Within)
	case committed:
		return []string{q.Query.Group}
	case joinGroup:
		return []string{q.Group}
	case syncGroup:
		return []string{q.Group}
	case leaveGroup:
		return []string{q.Group}
	case deleteOffsets:
		return []string{q.Group}
	case changeShareTopics:
		return []string{q.Group}
	case describeGroups:
		return q.Names
	case deleteGroups:
		return q.Names
	case initProducer:
		return []string{*q.Init.TransactionalID}
	case addToTransaction:
		return []string{q.Add.ID, q.Add.Group}
	case endTransaction:
		return []string{q.End.ID}
	case abortTransaction:
		return []string{q.ID}
	case describeTransactions:
		return q.IDs
	}
	return nil
}

func groupAndTransaction(group string, within *broker.Within) []string {
	if within == nil {
		return []string{group}
	}
	return []string{group, within.ID}
}
