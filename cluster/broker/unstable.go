package broker

import "github.com/millstream-io/millstream/proto/fault"

// Unstable returns fault.UnstableOffsetCommit if an open transaction has a pending commit for one of the group's offsets
// (KIP-447), else nil.
func (c Committed) Unstable(group string) error {
	for _, o := range c.Offsets {
		if o.Unstable {
			return fault.New(fault.UnstableOffsetCommit, "an open transaction is about to move the committed offset of group %q in %s/%d",
				group, o.Topic, o.Partition).WithHint("ask again in a moment")
		}
	}
	return nil
}
