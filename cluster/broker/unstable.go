package broker

import "github.com/millstream-io/millstream/proto/fault"

// Unstable is fault.UnstableOffsetCommit where a transaction is about to move one of the positions of the group, else nil.
func (c Committed) Unstable(group string) error {
	for _, o := range c.Offsets {
		if o.Unstable {
			return fault.New(fault.UnstableOffsetCommit, "an open transaction is about to move the position of group %q in %s/%d",
				group, o.Topic, o.Partition).WithHint("ask again in a moment")
		}
	}
	return nil
}
