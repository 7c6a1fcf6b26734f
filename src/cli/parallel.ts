/** By default, sshd refuses logins when ten others are under way. */
export const hostsAtOnce = 8;
