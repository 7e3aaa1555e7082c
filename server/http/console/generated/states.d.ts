// The server generates this module from protocol/base/blocked_reason.h (see console.cc).
export const states: Record<string, { description: string; healthy: boolean }>;
