package source

import "github.com/millstream-io/millstream/topology/sql/row"

// fieldFinder is the format of a captured table.
type fieldFinder interface {
	HasColumn(topic string, object []byte, column string) (has, ok bool)
}

// WarnOfOldKeys has warn called for each key of a captured table that lacks a field of the declared key, as before a new primary key. The
// column is then NULL, so different rows may count as one. Call it before the decoder's first use.
//
// Unstable: it is for the engine's scans.
func (d *Decoder) WarnOfOldKeys(warn func(why string)) {
	read := d.readKey
	if d.keyFields == nil || read == nil {
		return
	}
	d.readKey = func(key []byte, values row.Row) error {
		if err := read(key, values); err != nil {
			return err
		}
		for i, column := range d.keyColumns {
			if values[i].Set {
				continue
			}
			if has, _ := d.keyFields.HasColumn(d.Topic, key, d.Columns[column].Name); !has {
				warn("a key of " + d.Name + " lacks column " + d.Columns[column].Name + ", which is read as NULL; the table had another key then")
			}
		}
		return nil
	}
}
