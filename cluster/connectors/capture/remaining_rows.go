package capture

import "context"

// rowsRemain is a syncState.Omitted.
const rowsRemain = "its snapshot began without a truncation, so SQL still finds the rows that were gone by then"

// noteRemainingRows runs before a table is read from its first row. Without truncations, only a new topic is free of removed rows: a
// user can empty a copy, but a view keeps them even after a trim. The caller saves the sync state.
func (s *source) noteRemainingRows(ctx context.Context, n Name, removed bool) error {
	p := s.tables[n]
	if s.truncates() || s.topicUsed == nil || p.Stale || !removed && p.Omitted == "" {
		return nil
	}
	topics := p.Topics
	if len(topics) == 0 {
		topics = []string{s.settings.Topic(n)}
	}
	for _, topic := range topics {
		if used, err := s.topicUsed(ctx, topic); err != nil {
			return err
		} else if used {
			if removed || p.Omitted != unproven { // else a comparison may still find that no row remains
				p.addOmission(rowsRemain)
			}
			return nil
		}
	}
	if p.Again { // before its first record, a table's routes are unknown
		p.Omitted = ""
	}
	return nil
}
