//go:build shiftclock

#include "textflag.h"

// shifted is clock_gettime(DI clock, SI *timespec) in the calling convention of C.
TEXT shifted<>(SB), NOSPLIT|NOFRAME, $0
	MOVQ  ·clockGettime(SB), AX
	TESTL DI, DI // CLOCK_REALTIME is 0
	JEQ   realtime
	JMP   AX

realtime:
	PUSHQ SI
	CALL  AX
	POPQ  SI
	MOVQ  ·clockSeconds(SB), CX
	ADDQ  CX, (SI)
	RET

// func wrapClockGettime()
TEXT ·wrapClockGettime(SB), NOSPLIT, $0
	MOVQ runtime·vdsoClockgettimeSym(SB), AX
	MOVQ AX, ·clockGettime(SB)
	LEAQ shifted<>(SB), AX
	MOVQ AX, runtime·vdsoClockgettimeSym(SB)
	RET
