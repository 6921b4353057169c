package registry

import (
	"encoding/json"

	"github.com/millstream-io/millstream/state/schema"
)

// checkRoom refuses rows that add a version beyond most bytes. Deletions and settings always pass. If most is 0, all rows do.
func (f *fold) checkRoom(rows []schema.Row, most int64) error {
	var added int64
	for _, row := range rows {
		var v schema.Version
		if json.Unmarshal(row.Value, &v) == nil && v.Text != "" && !v.Deleted {
			added += versionBytes(v)
		}
	}
	if most == 0 || added == 0 || f.bytesAtMost+added <= most {
		return nil
	}
	f.bytesAtMost = 0
	for _, v := range f.Versions("", schema.AlsoDeleted) {
		f.bytesAtMost += versionBytes(v)
	}
	if f.bytesAtMost+added <= most {
		return nil
	}
	return schema.Refuse(schema.NotPermitted, "the registry would hold %d bytes, and the memory limit allows %d; "+
		"delete some versions for good, or give every node more memory", f.bytesAtMost+added, most)
}

func versionBytes(v schema.Version) int64 {
	n := len(v.Subject) + len(v.Text)
	for _, ref := range v.References {
		n += len(ref.Name) + len(ref.Subject)
	}
	return int64(n)
}
