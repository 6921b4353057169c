//go:build !(shiftclock && linux && amd64)

package programs

import "errors"

func setClock(seconds int64) {
	if seconds != 0 {
		exitOn(errors.New("the clock can be set only on linux/amd64, with the build tag shiftclock"))
	}
}
