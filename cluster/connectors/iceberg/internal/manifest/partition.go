package manifest

import (
	"encoding/json"
	"fmt"
	"math/big"
	"regexp"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

const daySeconds = 24 * 60 * 60

var avroName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// partitionName returns a name that Avro allows. Readers go by the ID.
func partitionName(f iceberg.PartitionField) string {
	if avroName.MatchString(f.Name) {
		return f.Name
	}
	return fmt.Sprintf("_field_%d", f.ID)
}

func partitionSchema(p *cell.Partitioner) string {
	var fields []string
	for i, f := range p.Spec.Fields {
		fields = append(fields, optional(partitionName(f), f.ID, avroType(p.Types[i], f.ID)))
	}
	return record("r102", fields...)
}

func avroType(t iceberg.Type, id int) string {
	const fixed = `{"type":"fixed","name":"fixed_%d","size":%d%s}`
	switch t.Kind {
	case iceberg.Date:
		return `{"type":"int","logicalType":"date"}`
	case iceberg.Time:
		return `{"type":"long","logicalType":"time-micros"}`
	case iceberg.Timestamp, iceberg.TimestampTZ:
		return fmt.Sprintf(`{"type":"long","logicalType":"timestamp-micros","adjust-to-utc":%t}`, t.Kind == iceberg.TimestampTZ)
	case iceberg.Decimal:
		return fmt.Sprintf(fixed, id, cell.DecimalBytes(t.Precision),
			fmt.Sprintf(`,"logicalType":"decimal","precision":%d,"scale":%d`, t.Precision, t.Scale))
	case iceberg.UUID:
		return fmt.Sprintf(fixed, id, 16, `,"logicalType":"uuid"`)
	case iceberg.Fixed:
		return fmt.Sprintf(fixed, id, t.Length, "")
	case iceberg.Binary:
		return bytesType
	}
	return fmt.Sprintf("%q", t) // the other kinds have Avro's names
}

func powerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

func toAvro(t iceberg.Type, v cell.Value) any {
	if !v.Set {
		return nil
	}
	switch t.Kind {
	case iceberg.Boolean:
		return v.Int != 0
	case iceberg.Int, iceberg.Date:
		return int32(v.Int)
	case iceberg.Float:
		return float32(v.Float())
	case iceberg.Double:
		return v.Float()
	case iceberg.Decimal:
		return new(big.Rat).SetFrac(v.Big(), powerOfTen(t.Scale))
	case iceberg.String:
		return string(v.Bytes)
	case iceberg.UUID:
		return [16]byte(v.Bytes)
	case iceberg.Fixed, iceberg.Binary:
		return append([]byte{}, v.Bytes...)
	}
	return v.Int
}

// partitionNames returns the names that a manifest's Avro schema gives the partition fields, by their IDs.
func partitionNames(schema []byte) map[int]string {
	type field struct {
		Name string          `json:"name"`
		ID   int             `json:"field-id"`
		Type json.RawMessage `json:"type"`
	}
	fieldsOf := func(record []byte) []field {
		var r struct{ Fields []field }
		_ = json.Unmarshal(record, &r) // partitionOf reports a field that is not found
		return r.Fields
	}
	for _, name := range []string{"data_file", "partition"} {
		for _, f := range fieldsOf(schema) {
			if f.Name == name {
				schema = f.Type
			}
		}
	}
	names := map[int]string{}
	for _, f := range fieldsOf(schema) {
		names[f.ID] = f.Name
	}
	return names
}

func partitionOf(values map[string]any, names map[int]string, p *cell.Partitioner) (string, error) {
	encoded := cell.Open(nil)
	for i, f := range p.Spec.Fields {
		value, found := values[names[f.ID]]
		v, ok := fromAvro(p.Types[i], value)
		if !found || !ok {
			return "", fmt.Errorf("the partition field %.100q is missing, or is no %s", f.Name, p.Types[i])
		}
		encoded = cell.Append(encoded, v)
	}
	return string(cell.Close(encoded)), nil
}

func fromAvro(t iceberg.Type, value any) (v cell.Value, ok bool) {
	switch value := value.(type) {
	case nil:
		return v, true
	case bool:
		if v.Set = true; value {
			v.Int = 1
		}
	case int32:
		v = cell.FromInt(int64(value))
	case int64:
		v = cell.FromInt(value)
	case float32:
		v = cell.FromFloat(float64(value))
	case float64:
		v = cell.FromFloat(value)
	case string:
		v = cell.FromBytes([]byte(value))
	case []byte:
		v = cell.FromBytes(value)
	case [16]byte:
		v = cell.FromBytes(value[:])
	case time.Duration:
		v = cell.FromInt(value.Microseconds())
	case time.Time:
		if v = cell.FromInt(value.UnixMicro()); t.Kind == iceberg.Date {
			v.Int = value.Unix() / daySeconds
		}
	case *big.Rat:
		if digits := new(big.Rat).Mul(value, new(big.Rat).SetInt(powerOfTen(t.Scale))); digits.IsInt() && digits.Num().BitLen() < 128 {
			v = cell.FromBig(digits.Num())
		}
	}
	return v, v.Set && (t.Kind != iceberg.UUID || len(v.Bytes) == 16)
}
