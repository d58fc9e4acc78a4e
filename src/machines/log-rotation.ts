/** The `log-opts` of the engines that belt installs. */
export const LOG_ROTATION = { 'max-size': '20m', 'max-file': '5' } as const;
