// Lists the visible texts whose contrast is below 4.5:1 (WCAG 2.2, criterion 1.4.3).
(() => {
  const canvas = new OffscreenCanvas(1, 1).getContext("2d", { willReadFrequently: true });
  const luminance = (layers) => {
    for (const color of ["white", ...layers]) {
      canvas.fillStyle = color;
      canvas.fillRect(0, 0, 1, 1);
    }
    const [r, g, b] = [...canvas.getImageData(0, 0, 1, 1).data]
      .map((v) => v / 255).map((v) => (v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4));
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  };
  const faint = new Set();
  for (const e of document.body.querySelectorAll("*")) {
    const hasText = e.matches("input, textarea, select") || [...e.childNodes].some((n) => n instanceof Text && n.data.trim());
    if (!hasText || !e.checkVisibility()) continue;
    const behind = [];
    for (let p = e; p; p = p.parentElement) behind.unshift(getComputedStyle(p).backgroundColor);
    const ink = getComputedStyle(e)[e instanceof SVGElement ? "fill" : "color"];
    const a = luminance(behind) + 0.05, b = luminance([...behind, ink]) + 0.05;
    const ratio = Math.max(a / b, b / a);
    if (ratio < 4.5) faint.add(`${e.localName}.${e.classList} ${ratio.toFixed(1)}`);
  }
  return [...faint].join(", ");
})()
