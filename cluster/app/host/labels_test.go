package host

import (
	"slices"
	"testing"

	"github.com/millstream-io/millstream/topology/task"
)

// Goal: a label changes nothing else that commit metadata says, and another one makes a task commit. Method: the readers of package task.
func TestLabel(t *testing.T) {
	const plain = "stream-time=17@3 topic=5d41402a/00112233445566778899aabbccddeeff unfinished=4 skip=7-9"
	note := labeled(plain, "a.b")
	if ReadLabel(note) != "a.b" || ReadLabel(plain) != "" || labeled(plain, "") != plain {
		t.Errorf("got %q", note)
	}
	for label, due := range map[string]bool{"": false, "a.b": false, "a.c": true} {
		got := dueForLabel(note, label)
		same := slices.Equal(task.Skips(got), task.Skips(plain)) && len(task.Skips(got)) == 1 && task.Finished(got, 6) == task.Finished(plain, 6)
		if !same || !task.IsOwnNote(got) || task.NamesTopic(got) == due {
			t.Errorf("with the label %q: %q", label, got)
		}
	}
}
