package handover

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func valueOf(n int) []byte { return fmt.Appendf(nil, `{"n":%d}`, n) }

// checkValue checks the record at position want of a writer's partition.
func checkValue(value []byte, want int) error {
	var v struct{ N *int }
	switch err := json.Unmarshal(value, &v); {
	case err != nil || v.N == nil:
		return fmt.Errorf("record %d is changed: %q", want, value)
	case *v.N < want:
		return fmt.Errorf("record %d is duplicated at position %d", *v.N, want)
	case *v.N > want:
		return fmt.Errorf("record %d is lost or overtaken by record %d", want, *v.N)
	}
	return nil
}

// checkLog checks all records of a writer's partition.
func checkLog(values [][]byte, written int) error {
	for i, value := range values {
		if err := checkValue(value, i); err != nil {
			return err
		}
	}
	if len(values) != written {
		return fmt.Errorf("the log has %d records of %d", len(values), written)
	}
	return nil
}

// Goal: the checker finds each fault. Method: a negative control for each, and a correct log.
func TestChecker(t *testing.T) {
	for want, numbers := range map[string][]int{
		"<nil>": {0, 1, 2}, "1 is duplicated": {0, 1, 1, 2}, "1 is lost": {0, 2}, "overtaken by record 1": {1, 0, 2},
		"2 records of 3": {0, 1}, "4 records of 3": {0, 1, 2, 3},
	} {
		var values [][]byte
		for _, n := range numbers {
			values = append(values, valueOf(n))
		}
		if err := checkLog(values, 3); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v: %v, want %q", numbers, err, want)
		}
	}
	if checkValue([]byte("{}"), 0) == nil {
		t.Error("a changed record passes")
	}
}
